package cluster

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// leaderTerm tells the calls to a leader that a later leader is known. Cluster.mu guards it.
type leaderTerm struct {
	ctx    context.Context // nil until a call needs it
	cancel context.CancelFunc
}

func (t *leaderTerm) end() {
	if t.ctx != nil {
		t.cancel()
	}
	*t = leaderTerm{}
}

// Attempt returns the context of one small call to the leader: DuringTerm, for timeout plus the link's slack.
func (c *Cluster) Attempt(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return c.endWithTerm(context.WithTimeout(ctx, timeout+c.link.Slack()))
}

// DuringTerm returns a context that is cancelled when the leader of a later term is found, because a leader that has
// lost power does not close its connections.
func (c *Cluster) DuringTerm(ctx context.Context) (context.Context, context.CancelFunc) {
	return c.endWithTerm(context.WithCancel(ctx))
}

func (c *Cluster) endWithTerm(ctx context.Context, cancel context.CancelFunc) (context.Context, context.CancelFunc) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.term.ctx == nil {
		c.term.ctx, c.term.cancel = context.WithCancel(context.Background())
	}
	detach := context.AfterFunc(c.term.ctx, cancel)
	return ctx, func() {
		detach()
		cancel()
	}
}

// AskLeader repeats a call until a leader replies or ctx ends. timeout bounds each attempt.
func (c *Cluster) AskLeader(ctx context.Context, timeout time.Duration,
	call func(context.Context, *grpc.ClientConn) error) error {
	backoff := retry.Backoff{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond, Jitter: true}
	for {
		conn, _, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		address := c.KnownLeader()
		attempt, cancel := c.Attempt(ctx, timeout)
		err = call(attempt, conn)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		switch errors.KindOf(err) {
		case errors.KindNotLeader, errors.KindUnavailable, errors.KindTimeout, errors.KindInterrupted:
			c.Failed(address, err)
		default:
			return err
		}
		if ended := backoff.Wait(ctx); ended != nil {
			return errors.New(errors.KindOf(ended), "no leader has replied: %w", err)
		}
	}
}

// Addresses returns the addresses of members, in their order.
func Addresses(members []Member) (addrs []string) {
	for _, m := range members {
		addrs = append(addrs, m.Address)
	}
	return addrs
}
