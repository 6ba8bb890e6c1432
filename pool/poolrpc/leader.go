package poolrpc

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/space"
	"dfs/internal/wire/poolpb"
)

// askTimeout bounds one attempt of a request to the leader.
const askTimeout = 5 * time.Second

type poolMethod[Q, R any] func(poolpb.PoolClient, context.Context, Q, ...grpc.CallOption) (R, error)

// askLeader repeats a request until a leader replies.
func askLeader[Q, R any](ctx context.Context, c *Client, method poolMethod[Q, R], q Q) (reply R, err error) {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	err = c.cluster.AskLeader(ctx, askTimeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		reply, err = method(poolpb.NewPoolClient(conn), ctx, q)
		return err
	})
	return reply, err
}

// ClusterSpace is pool.Client's ClusterSpace.
func (c *Client) ClusterSpace(ctx context.Context, settle bool) (space.Cluster, error) {
	s, err := askLeader(ctx, c, poolpb.PoolClient.Space, &poolpb.SpaceRequest{Settle: settle})
	return space.Cluster{Store: space.Store{Capacity: s.GetStoreCapacity(), Used: s.GetStoreUsed()}, Pool: SpaceOf(s)}, err
}

// Space returns the pool's part of ClusterSpace.
func (c *Client) Space(ctx context.Context) (space.Pool, error) {
	cluster, err := c.ClusterSpace(ctx, false)
	return cluster.Pool, err
}

// LastRevival returns a log index after which no slot was revived.
func (c *Client) LastRevival(ctx context.Context) (uint64, error) {
	s, err := askLeader(ctx, c, poolpb.PoolClient.Space, &poolpb.SpaceRequest{})
	return s.GetRevived(), err
}

// SpaceOf returns the pool's part of a reply.
func SpaceOf(s *poolpb.SpaceResponse) space.Pool {
	return space.Pool{Enabled: s.GetEnabled(), Writable: s.GetWritable(), Used: s.GetUsed(), Available: s.GetAvailable(),
		Freeing: s.GetFreeing(), Shared: s.GetShared(), Released: s.GetReleased(), Promised: s.GetPromised(),
		Owed: s.GetOwed()}
}
