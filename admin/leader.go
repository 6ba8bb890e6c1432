package admin

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// leaderAttempts is how often a request is sent that fails because its leader died or was deposed.
const leaderAttempts = 3

// leaderAddress waits for a leader and returns the address at which it replied.
func (c *Client) leaderAddress(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.leaderWait)
	defer cancel()
	if err := c.checkHosts(ctx); err != nil {
		return "", err
	}
	_, leader, err := c.cluster.Leader(ctx)
	return leader.Address, err
}

// service is one of the leader's gRPC services.
type service[Stub any] struct {
	client  *Client
	newStub func(grpc.ClientConnInterface) Stub
	timeout time.Duration     // of a call, beyond the time that it may take to find the leader
	explain func(error) error // words the error of a leader that lacks the service; may be nil
}

// method is an RPC of a service, such as quotapb.QuotasClient.List.
type method[Stub, In, Out any] func(Stub, context.Context, In, ...grpc.CallOption) (Out, error)

// call calls request with the leader, and again if leadership moves. An earlier call may have taken effect, so request
// must be idempotent.
func (s service[Stub]) call(ctx context.Context, request func(context.Context, Stub) error) error {
	c := s.client
	ctx, cancel := context.WithTimeout(ctx, c.leaderWait+s.timeout)
	defer cancel()
	for attempts := 1; ; {
		addr, err := c.leaderAddress(ctx)
		if err != nil {
			return err
		}
		leader, err := c.cluster.Conn(addr)
		if err != nil {
			return err
		}
		err = request(ctx, s.newStub(leader))
		if s.explain != nil {
			err = s.explain(err)
		}
		if errors.Is(err, errors.KindUnavailable) && attempts < leaderAttempts {
			attempts++
		} else if !errors.Is(err, errors.KindNotLeader) {
			return err
		}
		c.cluster.InvalidateLeader("")
		if retry.Sleep(ctx, pollInterval) != nil {
			return err
		}
	}
}

// ask is call for a single RPC.
func ask[Stub, In, Out any](ctx context.Context, s service[Stub], rpc method[Stub, In, Out], in In) (out Out, err error) {
	err = s.call(ctx, func(ctx context.Context, leader Stub) (err error) {
		out, err = rpc(leader, ctx, in)
		return err
	})
	return out, err
}

// askToDelete is ask for a deletion. After an attempt with an unknown outcome, an absent item is a success.
func askToDelete[Stub, In, Out any](ctx context.Context, s service[Stub], rpc method[Stub, In, Out], in In) error {
	uncertain := false
	return s.call(ctx, func(ctx context.Context, leader Stub) error {
		_, err := rpc(leader, ctx, in)
		if uncertain && errors.Is(err, errors.KindNotExist) {
			return nil
		}
		uncertain = uncertain || errors.Is(err, errors.KindUnavailable)
		return err
	})
}
