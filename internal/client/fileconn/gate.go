package fileconn

import (
	"context"

	"dfs/internal/base/errors"
)

// Gate is a mutex that can be waited for with a context.
type Gate chan struct{}

// NewGate makes a free one.
func NewGate() Gate { return make(Gate, 1) }

// Enter takes it, or returns an error around that of ctx if that ends first.
func (g Gate) Enter(ctx context.Context) error {
	select {
	case g <- struct{}{}:
		return nil
	default:
	}
	select {
	case g <- struct{}{}:
		return nil
	case <-ctx.Done():
		return errors.New(errors.KindOf(ctx.Err()), "waiting for another call to end: %w", ctx.Err())
	}
}

// Leave gives it back.
func (g Gate) Leave() { <-g }
