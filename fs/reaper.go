package fs

import (
	"context"
	stderrors "errors"
	"sync"
	"sync/atomic"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/pagecoherence"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
)

// reaper frees the blocks of orphans: unlinked files that nobody has open, and the tails of large truncations.
// It works in turns and releases the inode's lock between them. It counts its background jobs, so that an operation
// that finds the store full can wait for them.
type reaper struct {
	ss    *session
	turns atomic.Uint64 // rises whenever blocks may have become free

	mu       sync.Mutex
	jobs     int
	nextTurn chan struct{} // closed when turns rises; nil: nobody waits
}

// reapLater reaps an orphan in the background.
func (r *reaper) reapLater(ino uint64) {
	r.background(func(ctx context.Context) {
		if err := r.reap(ctx, ino); unlessDeclined(err) != nil && ctx.Err() == nil {
			r.ss.s.log.Warn("could not free the blocks of an unlinked or truncated file; will retry", "inode", ino, "err", err)
		}
	})
	r.ss.usage.reaping()
}

// background runs a job that may free blocks. The job ends no absence: a later sweep does what it leaves.
func (r *reaper) background(job func(ctx context.Context)) {
	r.mu.Lock()
	r.jobs++
	r.mu.Unlock()
	r.ss.spawn(func(ctx context.Context) {
		job(away.Optional(ctx))
		r.endTurn(1)
	})
}

// reap frees an inode that has no name and is open nowhere, or finishes its truncation. Then it clears the inode's
// slots on this writer's list.
func (r *reaper) reap(ctx context.Context, ino uint64) error {
	for {
		if err := r.reapTurn(ctx, ino); !stderrors.Is(err, errUnfinished) {
			return err
		}
		if err := r.ss.flush(ctx, 0); err != nil {
			return err
		}
		r.endTurn(0)
	}
}

// reapTurn does as much of reap as one hold of the lock allows. It returns errUnfinished if more is left.
func (r *reaper) reapTurn(ctx context.Context, ino uint64) error {
	ss := r.ss
	if err := ss.admit(ctx, admitSmall); err != nil {
		return err
	}
	var p pins
	if err := ss.nodes.lock(ctx, &p, exclusive(ino)); isNoInode(err) { // the list is damaged
		t := ss.newTx()
		defer t.done()
		return t.commitUnlisted(ctx, ino)
	} else if err != nil {
		return err
	}
	defer p.unlock()
	n := p.of(ino)
	t := ss.newTx()
	defer t.done()
	in, err := ss.nodes.load(ctx, n)
	if left := n.in.Load(); left != nil && left != freedInode {
		in, err = left, nil // load hides an inode that is being freed
	}
	switch {
	case errors.Is(err, errors.KindStale):
	case err != nil:
		return err
	case in.Nlink > 0 || in.Flags&layout.FlagOrphan == 0:
		if in.Flags&layout.FlagTruncating != 0 {
			return ss.finishTruncate(ctx, n)
		}
	case !in.Freeing() && (ss.openAnywhere(n) || ss.replies.keeps(in)):
		return ss.settleTruncate(ctx, n, pagecoherence.WholeFile.To)
	default:
		if !contents.FreesAtOnce(in) {
			if err := r.freeInSteps(ctx, n); err != nil {
				return err
			}
		}
		t.free(n)
	}
	return t.commitUnlisted(ctx, ino)
}

// commitUnlisted takes an inode off this writer's orphan list, and commits.
func (t *tx) commitUnlisted(ctx context.Context, ino uint64) error {
	t.clearOrphan(ino, layout.OrphanUnlinked)
	t.clearOrphan(ino, layout.OrphanTruncating)
	return t.commit(ctx)
}

// freeInSteps frees all but the last blocks of a large orphan. The inode keeps its size, so a racing open finds no file
// instead of an empty one. See layout.Inode.Freeing.
func (r *reaper) freeInSteps(ctx context.Context, n *node) error {
	if in := n.in.Load(); in.Flags&layout.FlagTruncating == 0 || in.TrimFrom > 0 && in.Size > 0 {
		t := r.ss.newTx()
		defer t.done()
		e := t.edit(n)
		e.Flags |= layout.FlagTruncating
		e.TrimFrom = 0
		if err := t.commit(ctx); err != nil {
			return err
		}
	}
	return r.ss.finishTruncate(ctx, n)
}

// endTurn wakes all who wait for free blocks, and counts finished jobs out.
func (r *reaper) endTurn(finishedJobs int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.jobs -= finishedJobs
	r.turns.Add(1)
	if r.nextTurn != nil {
		close(r.nextTurn)
		r.nextTurn = nil
	}
}

// turnAfter returns a channel that is closed once turns exceeds seen, or nil if no job is left to raise it.
func (r *reaper) turnAfter(seen uint64) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.turns.Load() != seen {
		risen := make(chan struct{})
		close(risen)
		return risen
	}
	if r.jobs > 0 && r.nextTurn == nil {
		r.nextTurn = make(chan struct{})
	}
	return r.nextTurn
}

// awaitAll waits until no background job is left, or ctx ends.
func (r *reaper) awaitAll(ctx context.Context) {
	for risen := r.turnAfter(r.turns.Load()); risen != nil; risen = r.turnAfter(r.turns.Load()) {
		select {
		case <-risen:
		case <-ctx.Done():
			return
		}
	}
}

// awaitSpace reports whether blocks may have become free since turns was seen, and waits for a background job if one
// runs. The caller must hold no pin. A thin client's request holds one, so Once waits instead and retries the request.
// The kernel may keep a page locked for a waiting write, so there is no wait while a revoke is overdue.
func (r *reaper) awaitSpace(ctx context.Context, seen uint64) bool {
	if clientRequestOf(ctx) != nil || r.ss.wanted.long() {
		return false
	}
	risen := r.turnAfter(seen)
	if risen == nil {
		return false
	}
	bctx, cancel := r.ss.bound(ctx)
	defer cancel()
	select {
	case <-risen:
		return true
	case <-r.ss.ctx.Done(): // others will free the blocks
	case <-bctx.Done():
	}
	return false
}
