package fs

import (
	"context"
	"maps"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
)

// Collector frees the orphans of retired writers when no mount does. It works in rounds, each under a short session
// of its own, and keeps between them what it has seen.
//
// An orphan that nobody can open any more is freed in the first round: a file that was already being freed, or the
// tail of a truncated one. Any other unlinked file may be open in a process that has lost its session and is about
// to claim the file under a new one. Such a file is freed when two rounds, Options.OrphanInterval apart, find it
// open nowhere. A list stays with its retired writer until all of it is done, so a Collector can stop at any time.
// What an absent mount has locked waits for a later round, and so do the unlinked files on a kept list (Options.Kept).
//
// The zero value is ready. A Collector is not safe for concurrent use.
type Collector struct {
	unopened map[listedOrphan]time.Time // when a round first found the file open nowhere
}

// listedOrphan is an inode on one writer's list. On another list its grace period starts again.
type listedOrphan struct {
	writer blockstore.WriterID
	ino    uint64
}

// Round attaches s, a new Server, to be and goes over all retired writers. It never makes a file system.
// The caller closes s and be afterwards.
func (c *Collector) Round(ctx context.Context, s *Server, be Backend) (damaged error) {
	ss, _, err := s.begin(be)
	if err != nil {
		return err
	}
	s.publish(ss)
	retired, err := be.Store.Retired(ctx)
	if err != nil {
		return err
	}
	if c.unopened == nil {
		c.unopened = map[listedOrphan]time.Time{}
	}
	maps.DeleteFunc(c.unopened, func(o listedOrphan, _ time.Time) bool { return !slices.Contains(retired, o.writer) })
	for _, w := range retired {
		if err := c.collectList(ctx, ss, w); isDamage(err) {
			damaged = err
		} else if unlessDeclined(err) != nil {
			return err
		}
	}
	return damaged
}

// collectList frees what it may of one list, and deletes the list once nothing on it has to wait.
func (c *Collector) collectList(ctx context.Context, ss *session, w blockstore.WriterID) (damaged error) {
	id := lockserver.LockOrphans + lockserver.LockID(w)
	isKept := ss.s.opts.Kept != nil && slices.Contains(ss.s.opts.Kept.Writers(), uint64(w))
	listCtx := ctx
	ctx = away.Optional(ctx)
	if !isKept { // an optional request for a kept list would be declined
		listCtx = ctx
	}
	if err := ss.be.Clerk.Acquire(listCtx, lockserver.Request{ID: id, Mode: lockserver.Exclusive}); err != nil {
		return err
	}
	list, pages, err := ss.sweeper.readOrphanList(ctx, w, id)
	ss.be.Clerk.Unpin(id)
	if err == nil && pages > 0 {
		err = ss.checkFormat(ctx) // of a newer one, nothing may be changed
	}
	if err != nil {
		return err
	}
	waiting := false
	for _, o := range list {
		due, err := c.due(ctx, ss, listedOrphan{w, o.Ino}, isKept)
		if due {
			err = ss.reaper.reap(ctx, o.Ino)
		}
		if isDamage(err) {
			damaged = err
		} else if unlessDeclined(err) != nil {
			return err
		}
		waiting = waiting || !due || away.IsDeclined(err)
	}
	if waiting || damaged != nil {
		return damaged
	}
	return ss.sweeper.adopt(ctx, w)
}

// due reports whether an orphan may be reaped now.
func (c *Collector) due(ctx context.Context, ss *session, o listedOrphan, isKept bool) (due bool, err error) {
	err = ss.nodes.do1(ctx, exclusive(o.ino), func(n *node) error {
		in, err := ss.nodes.load(ctx, n)
		switch {
		case errors.Is(err, errors.KindStale): // freed, or being freed
			due = true
		case err != nil:
			return err
		case in.Flags&layout.FlagOrphan == 0: // it has a name, and perhaps a truncation to finish
			due = true
		case ss.openAnywhere(n) || ss.replies.keeps(in):
			delete(c.unopened, o)
		case c.unopened[o].IsZero():
			c.unopened[o] = time.Now()
		default:
			due = !isKept && time.Since(c.unopened[o]) >= ss.s.opts.OrphanInterval
		}
		return nil
	})
	if isNoInode(err) {
		return true, nil
	}
	return due, err
}
