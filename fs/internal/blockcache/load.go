package blockcache

import (
	"context"
	"time"

	"dfs/internal/base/progress"
	"dfs/wal"
)

// JoinTimeout is how long Get waits for another caller's load that does not move. That load may be stuck on a damaged
// block beside the wanted one.
const JoinTimeout = 2 * time.Second

// Load is a read from the store that fills one or more frames.
type Load struct {
	Progress   progress.Meter // the loader attaches it to its read
	IsMetadata bool           // its frames get checksums

	done     chan struct{} // closed by Loaded
	err      error
	takeOver bool
}

// NewLoad begins a load. With takeOver it also claims blocks that other loads have claimed, see Get.
func NewLoad(takeOver bool) *Load { return &Load{done: make(chan struct{}), takeOver: takeOver} }

// Get returns the frame of a with a reference, or nil on a miss. It waits for a load of a, at most JoinTimeout. After
// that it reports takeOver, and the caller should load the block itself.
func (c *Cache) Get(ctx context.Context, a wal.Addr) (f *Frame, takeOver bool, err error) {
	for {
		c.mu.Lock()
		f := c.table.get(a)
		if f == nil {
			c.mu.Unlock()
			return nil, false, nil
		}
		if l := f.loading; l != nil {
			c.mu.Unlock()
			if !l.await(ctx) {
				return nil, ctx.Err() == nil, ctx.Err()
			}
			if l.err != nil {
				return nil, false, nil // a miss: the caller retries the read
			}
			continue
		}
		f.refs++
		c.touch(f)
		c.mu.Unlock()
		return f, false, nil
	}
}

// await reports whether the load has ended.
func (l *Load) await(ctx context.Context) bool {
	tick := time.NewTicker(progress.Tick)
	defer tick.Stop()
	for still := time.Duration(0); still < JoinTimeout; {
		select {
		case <-l.done:
			return true
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
		if l.Progress.Moving() {
			progress.Moved(ctx)
		} else {
			still += progress.Tick
		}
	}
	return false
}

// Claim returns empty frames for up to n blocks from a on, each with a reference. It stops at the first block that is
// cached, or that is loading unless l takes over.
func (c *Cache) Claim(a wal.Addr, n int, l *Load) []*Frame {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]*Frame, 0, n)
	for range n {
		if f := c.table.get(a); f != nil {
			if f.loading == nil || !l.takeOver {
				break
			}
			c.removeLocked(f) // the other load keeps its frame
		}
		f := c.insert(a, false)
		f.loading, f.refs = l, 1
		out = append(out, f)
		a.Block++
	}
	return out
}

// Loaded ends l. Without an error its frames are valid, and the caller keeps their references. With an error they are
// dropped.
func (c *Cache) Loaded(frames []*Frame, l *Load, err error) {
	if l.IsMetadata && err == nil {
		for _, f := range frames {
			f.setSum()
		}
	}
	c.mu.Lock()
	l.err = err
	for _, f := range frames {
		f.loading = nil
		if err != nil {
			c.removeLocked(f)
			c.unrefLocked(f)
		}
	}
	c.mu.Unlock()
	close(l.done)
}
