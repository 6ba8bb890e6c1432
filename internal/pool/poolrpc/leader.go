package poolrpc

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/pool"
	"dfs/internal/wire/poolpb"
)

// askTimeout bounds one attempt of a request to the leader.
const askTimeout = 5 * time.Second

type poolMethod[Q, R any] func(poolpb.PoolClient, context.Context, Q, ...grpc.CallOption) (R, error)

// askLeader repeats a request until a leader replies. An older leader is KindNotSupported.
func askLeader[Q, R any](ctx context.Context, c *Client, method poolMethod[Q, R], q Q) (reply R, err error) {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	backoff := retry.Backoff{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond, Jitter: true}
	for {
		conn, _, err := c.cluster.Leader(ctx)
		if err != nil {
			return reply, err
		}
		address := c.cluster.KnownLeader()
		attempt, cancel := context.WithTimeout(ctx, askTimeout)
		reply, err = method(poolpb.NewPoolClient(conn), attempt, q)
		cancel()
		if err == nil || ctx.Err() != nil {
			return reply, err
		}
		switch errors.KindOf(err) {
		case errors.KindNotImpl:
			return reply, errors.New(errors.KindNotSupported, "the leader's version has no pool")
		case errors.KindNotLeader, errors.KindUnavailable, errors.KindTimeout:
			c.cluster.Failed(address, err)
		default:
			return reply, err
		}
		if backoff.Wait(ctx) != nil {
			return reply, interrupted(ctx, err)
		}
	}
}

// Space is pool.Client's Space.
func (c *Client) Space(ctx context.Context) (pool.Space, error) {
	s, err := askLeader(ctx, c, poolpb.PoolClient.Space, &poolpb.SpaceRequest{})
	if errors.Is(err, errors.KindNotSupported) {
		return pool.Space{}, nil
	}
	return pool.Space{Enabled: s.GetEnabled(), Writable: s.GetWritable(), Used: s.GetUsed(), Available: s.GetAvailable(),
		Freeing: s.GetFreeing(), Shared: s.GetShared()}, err
}
