package poolrpc

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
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
	err = c.cluster.AskLeader(ctx, askTimeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		reply, err = method(poolpb.NewPoolClient(conn), ctx, q)
		return err
	})
	if errors.Is(err, errors.KindNotImpl) {
		err = errors.New(errors.KindNotSupported, "the leader's version has no pool")
	}
	return reply, err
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
