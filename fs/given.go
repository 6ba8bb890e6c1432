package fs

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/retry"
)

// Inode numbers are given out in rising order, and never again. A lock can be had only for an inode that was
// allocated. Most numbers come from a directory or an inode; others are looked at here before they are used:
// those that a thin client names.
type given struct {
	upTo atomic.Uint64 // the greatest number of which it is known
	mu   sync.Mutex
	at   time.Time // when that was asked last, by taking numbers
}

const (
	// givenEvery is how often it is asked at most.
	givenEvery = 10 * time.Millisecond
	// givenFar is more than all file servers together take within givenFor.
	givenFar, givenFor = 1 << 40, time.Minute
)

// saw notes that ino was given out.
func (g *given) saw(ino uint64) {
	for old := g.upTo.Load(); ino > old && !g.upTo.CompareAndSwap(old, ino); old = g.upTo.Load() {
	}
}

// Given implements Sessions.
func (s *Server) Given(ctx context.Context, ino Ino) error {
	g, came := &s.given, time.Now()
	if uint64(ino) <= g.upTo.Load() || uint64(ino) < layout.FirstIno {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	far := uint64(ino) > g.upTo.Load()+givenFar && time.Since(g.at) < givenFor
	if uint64(ino) > g.upTo.Load() && !far && !g.at.After(came) {
		if err := s.askGiven(ctx); err != nil {
			return err
		}
	}
	if uint64(ino) > g.upTo.Load() {
		return staleInode(uint64(ino))
	}
	return nil
}

// askGiven takes fresh numbers: they lie behind all that were given out before. given.mu is held.
func (s *Server) askGiven(ctx context.Context) error {
	if err := retry.Sleep(ctx, givenEvery-time.Since(s.given.at)); err != nil {
		return err
	}
	return s.do(ctx, func(ss *session) error {
		bctx, cancel := ss.bound(ctx)
		defer cancel()
		at := time.Now()
		err := ss.inodes.Refill(bctx)
		if err == nil {
			s.given.at = at
		}
		return ss.waited(ctx, err, "asking whether an inode exists")
	})
}
