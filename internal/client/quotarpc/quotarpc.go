// Package quotarpc is a session's client of the leader's quota service.
package quotarpc

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/net/cluster"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/quotapb"
)

// attemptTimeout bounds one attempt. It outlasts the leader's wait for a silent session.
const attemptTimeout = 5 * time.Second

// Client implements quota.Leader. Only Grant needs the session.
type Client struct {
	Cluster *cluster.Cluster
	Writer  uint64
	Token   [16]byte
}

var _ quota.Leader = Client{}

type method[Q, R any] func(quotapb.QuotasClient, context.Context, Q, ...grpc.CallOption) (R, error)

func ask[Q, R any](ctx context.Context, c Client, m method[Q, R], request Q) (reply R, err error) {
	err = c.Cluster.AskLeader(ctx, attemptTimeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		reply, err = m(quotapb.NewQuotasClient(conn), ctx, request)
		return err
	})
	return reply, err
}

func amountOf(a *quotapb.Amount) quota.Amount {
	return quota.Amount{Blocks: a.GetBlocks(), Files: a.GetFiles()}
}

// Grant implements quota.Leader.
func (c Client) Grant(ctx context.Context, claim quota.Claim) (quota.Amount, error) {
	request := &quotapb.GrantRequest{Writer: c.Writer, Token: c.Token[:], Claim: claim.AppendTo(nil)}
	granted, err := ask(ctx, c, quotapb.QuotasClient.Grant, request)
	return amountOf(granted), err
}

// Recall implements quota.Leader.
func (c Client) Recall(ctx context.Context, tree uint64) error {
	_, err := ask(ctx, c, quotapb.QuotasClient.Recall, &quotapb.TreeRequest{Tree: tree})
	return err
}

// Room implements quota.Leader.
func (c Client) Room(ctx context.Context, tree uint64) (quota.Room, uint64, error) {
	r, err := ask(ctx, c, quotapb.QuotasClient.Room, &quotapb.TreeRequest{Tree: tree})
	room := quota.Room{Limit: amountOf(r.GetLimit()), Free: amountOf(r.GetFree()), Counting: r.GetCounting()}
	return room, r.GetIndex(), err
}

// Activate activates quotas, or names the node or mount that is too old.
func (c Client) Activate(ctx context.Context) error {
	_, err := ask(ctx, c, quotapb.QuotasClient.Activate, &quotapb.Empty{})
	return err
}
