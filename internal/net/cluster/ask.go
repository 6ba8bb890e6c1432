package cluster

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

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
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err = call(attempt, conn)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		switch errors.KindOf(err) {
		case errors.KindNotLeader, errors.KindUnavailable, errors.KindTimeout:
			c.Failed(address, err)
		default:
			return err
		}
		if ended := backoff.Wait(ctx); ended != nil {
			return errors.New(errors.KindOf(ended), "no leader has replied: %w", err)
		}
	}
}
