package fs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
)

// closedMax bounds sweeper.closed.
const closedMax = 4096

// claimsAtOnce is how many locks claimOpen waits for at a time.
const claimsAtOnce = 256

// claimRetry is the time between two requests for an open file's lock that an absent mount holds.
const claimRetry = 5 * time.Second

// sweeper finds the orphans that nobody needs any more, and hands them to the reaper.
//
// The lock service knows that an inode is open from the releases of live sessions, and forgets that when a session
// ends. Three rules protect an unlinked file whose opener goes on under a new session:
//
//   - The opener takes the locks of all its open files at once (claimOpen).
//   - Others free a file only when two sweeps in a row find it open nowhere. They adopt a retired writer's list only
//     at the second sweep that sees it.
//   - The leader keeps an absent mount's list from them (away.KeptOrphans). That mount's next session takes the list at
//     its first sweep, so that the files outlast its next absence too.
type sweeper struct {
	ss *session
	// unopened holds the unlinked inodes that the last sweep found open nowhere. Only sweep uses it.
	unopened map[uint64]bool
	// predecessors are the writers of this mount's earlier sessions. They are set before the first sweep.
	predecessors []blockstore.WriterID

	mu sync.Mutex
	// closed holds inodes that were closed here after their lock had gone. Others still believe them open.
	closed map[uint64]bool
}

// run sweeps at once and then every OrphanInterval, until ctx ends. It skips what an absent mount has locked.
func (w *sweeper) run(ctx context.Context) {
	ctx = away.Optional(ctx)
	tick := time.NewTicker(w.ss.s.opts.OrphanInterval)
	defer tick.Stop()
	seen := map[blockstore.WriterID]bool{}
	for {
		if err := w.sweep(ctx, seen); err != nil && ctx.Err() == nil {
			w.ss.s.log.Warn("could not free unlinked files; will retry", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// sweep goes once over this writer's list and over the retired writers. seen holds the retired writers of the sweep
// before, and is updated. With a nil seen, nothing gets a grace period.
// A damaged inode is reported at the end and does not stop the sweep.
func (w *sweeper) sweep(ctx context.Context, seen map[blockstore.WriterID]bool) (damaged error) {
	ss := w.ss
	w.sweepClosed(ctx)
	unopenedBefore := w.unopened
	w.unopened = map[uint64]bool{}
	for _, o := range ss.orph.list() {
		if o.Kind == layout.OrphanUnlinked && ss.s.inUse(o.Ino) && !ss.s.unknown(o.Ino) {
			continue
		}
		// The opener that the grant reported may have died since. Only a new grant shows that.
		if id := lockserver.LockID(o.Ino); ss.be.Clerk.OpenElsewhere(id) {
			if err := ss.be.Clerk.GiveBack(ctx, id); err != nil {
				return err
			}
		}
		if seen != nil && o.Kind == layout.OrphanUnlinked {
			if err := w.noteIfUnopened(ctx, o.Ino); isNoInode(err) {
				w.unopened[o.Ino] = true
			} else if unlessDeclined(err) != nil {
				return err
			}
			if !w.unopened[o.Ino] || !unopenedBefore[o.Ino] {
				continue
			}
		}
		if err := ss.reaper.reap(ctx, o.Ino); isDamage(err) {
			damaged = err
		} else if unlessDeclined(err) != nil {
			return err
		}
	}
	return cmp.Or(w.sweepRetired(ctx, seen), damaged)
}

func (w *sweeper) noteIfUnopened(ctx context.Context, ino uint64) error {
	return w.ss.nodes.do1(ctx, exclusive(ino), func(n *node) error {
		if !w.ss.openAnywhere(n) {
			w.unopened[ino] = true
		}
		return nil
	})
}

func (w *sweeper) sweepRetired(ctx context.Context, seen map[blockstore.WriterID]bool) (damaged error) {
	retired, err := w.ss.be.Store.Retired(ctx)
	if err != nil {
		return err
	}
	before := maps.Clone(seen)
	clear(seen)
	for _, writer := range retired {
		switch {
		case slices.Contains(w.predecessors, writer):
			_, err = w.takeList(w.ss.ctx, writer) // an optional request would be declined
		case seen != nil && !before[writer]:
			seen[writer] = true
			continue
		default:
			err = w.adopt(ctx, writer)
		}
		if isDamage(err) {
			damaged = err
		} else if unlessDeclined(err) != nil {
			return err
		}
	}
	return damaged
}

// lastClose is called when the last local handle of an inode has been closed, and frees the inode if it has no name.
// A cached inode has a valid link count. Otherwise another server has had the lock and may have unlinked the file,
// so the count is read in the background. A directory waits for the next sweep: else each listing of a directory
// that others change would take its lock twice.
func (w *sweeper) lastClose(n *node, dir bool) {
	in := n.in.Load()
	if in == freedInode || in != nil && in.Nlink > 0 || in == nil && dir && w.checkLater(n.ino) {
		return
	}
	ino := n.ino
	if in != nil {
		w.ss.reaper.reapLater(ino)
		return
	}
	w.ss.reaper.background(func(ctx context.Context) {
		if err := w.checkClosed(ctx, ino); err != nil {
			w.checkLater(ino)
		}
	})
}

// checkClosed takes the lock of an inode that is no longer open here, which clears its open mark at the lock service.
// It frees the inode if it has no name.
func (w *sweeper) checkClosed(ctx context.Context, ino uint64) error {
	linked := false
	err := w.ss.nodes.do1(ctx, shared(ino), func(n *node) error {
		in, err := w.ss.nodes.load(ctx, n)
		linked = err == nil && in.Nlink > 0
		return err
	})
	switch {
	case errors.Is(err, errors.KindStale):
		return nil
	case err == nil && !linked:
		w.ss.reaper.reapLater(ino)
	}
	return err
}

// checkLater leaves checkClosed to the next sweep. It returns false if too many inodes wait already.
func (w *sweeper) checkLater(ino uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed == nil {
		w.closed = map[uint64]bool{}
	}
	if len(w.closed) < closedMax {
		w.closed[ino] = true
	}
	return w.closed[ino]
}

// sweepClosed checks the inodes left by checkLater. It stops at the first error; the next sweep has another order.
func (w *sweeper) sweepClosed(ctx context.Context) {
	w.mu.Lock()
	closed := w.closed
	w.closed = nil
	w.mu.Unlock()
	for ino := range closed {
		// If the lock has come back, its grant has cleared the open mark.
		if !w.ss.s.inUse(ino) && w.ss.be.Clerk.Held(lockserver.LockID(ino)) == lockserver.None {
			if err := w.checkClosed(ctx, ino); away.IsDeclined(err) {
				continue
			} else if err != nil {
				w.ss.s.log.Debug("looking at a file that was closed; tried again later", "inode", ino, "err", err)
				break
			}
		}
		delete(closed, ino)
	}
	for ino := range closed {
		w.checkLater(ino)
	}
}

// claimOpen takes the lock of each inode that is in use here, so that the next holder learns that it is open. No lock
// stays pinned while another is awaited, because thin clients' session inodes come first in the lock order whatever
// their numbers. A lock that an absent mount holds is requested again until that mount is back or fenced.
func (w *sweeper) claimOpen(ctx context.Context) {
	s := w.ss.s
	inos := slices.Concat(s.handles.inodes(), s.known.all())
	for {
		inos = w.claim(away.Optional(ctx), inos)
		if len(inos) == 0 || retry.Sleep(ctx, claimRetry) != nil {
			return
		}
		inos = slices.DeleteFunc(inos, func(ino uint64) bool { return !s.inUse(ino) })
	}
}

// claim is one pass of claimOpen. It returns the inodes whose locks were declined.
func (w *sweeper) claim(ctx context.Context, inos []uint64) (declined []uint64) {
	ss := w.ss
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(claimsAtOnce)
	for _, ino := range inos {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error {
			unpin, err := ss.nodes.pinShared(ctx, []uint64{ino})
			if err == nil {
				unpin()
			} else if away.IsDeclined(err) {
				mu.Lock()
				defer mu.Unlock()
				declined = append(declined, ino)
			}
			return unlessDeclined(err)
		})
	}
	if err := g.Wait(); err != nil && ctx.Err() == nil {
		ss.s.log.Warn("could not reacquire the locks of open files; unlinked ones may be freed", "err", err)
	}
	return declined
}
