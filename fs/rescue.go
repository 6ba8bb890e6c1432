package fs

import (
	"context"
	stderrors "errors"
	"slices"

	"dfs/fs/internal/rescue"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
)

// Package rescue describes a rescue. This file gives it the changes and the remains of a session, and rescue_session.go
// the operations of the next one.

// serverRescue implements away.Rescue.
type serverRescue struct{ *Server }

func (s serverRescue) RescueState() away.RescueState {
	ss := s.latest()
	if ss != nil && ss.hasReached(stateEnded) { // SessionEnded may not have got that far
		ss.guard.keepLost()
	}
	return s.guard.rescuer.State()
}

func (s serverRescue) DirtyFiles() (files away.Files) {
	ss := s.cur.Load()
	if ss == nil || !ss.guard.rescues {
		return files
	}
	inos := ss.guard.journal.AtRisk()
	for ino := range s.guard.deferred.files() {
		if !slices.Contains(inos, ino) {
			inos = append(inos, ino)
		}
	}
	files.Count = len(inos)
	for _, ino := range inos[:min(len(inos), rescue.NamesMax)] {
		files.First = append(files.First, rescue.Path(ino, ss.guard.lastEntry))
	}
	return files
}

// noted is what the journal learns of an operation, beside its inodes.
type noted struct {
	by                 rescue.User
	names              []nameChange
	access             *rescue.AccessChange
	truncates          bool
	writeOff, writeEnd uint64 // of a write that is no append
}

func (c *Caller) user() rescue.User {
	if c == nil {
		return rescue.Unknown
	}
	return rescue.User{UID: c.UID, GID: c.GID}
}

// nameChange is a name that an operation gives to an inode, or takes from it. A rename does both.
type nameChange struct {
	n        *node
	from, to entryAt
}

// noteName tells the journal of a name. from or to may be zero.
func (t *tx) noteName(c *Caller, n *node, from, to entryAt) {
	if t.ss.guard.rescues {
		t.noted.by = c.user()
		t.noted.names = append(t.noted.names, nameChange{n, from, to})
	}
}

// noteRename is noteName for all that a rename moves or replaces.
func (t *tx) noteRename(r *renaming) {
	from, to := entryAt{r.dir, r.name}, entryAt{r.newDir, r.newName}
	t.noteName(r.c, r.cn, from, to)
	if r.exch {
		t.noteName(r.c, r.vn, to, from)
	} else if r.vn != nil {
		t.noteName(r.c, r.vn, to, entryAt{})
	}
}

func (at entryAt) entry() rescue.Entry { return rescue.Entry{Dir: at.dir, Name: at.name} }

// flushUnrescuable makes a committed change durable, because the rescuer has no room for it. The caller may hold locks.
func (g *sessionGuard) flushUnrescuable(ctx context.Context) error {
	bctx, cancel := g.ss.bound(ctx)
	defer cancel()
	err := g.ss.waited(ctx, g.ss.queue.Flush(bctx, 0), "flushing")
	if isSessionEnd(err) {
		return errors.New(errors.KindIO, "the session with the cluster ended before the change was durable: %w", err)
	}
	return err
}

// keepLost gives the lost files of a stopped or ended session to the rescuer. It must precede freeCache, and may be
// repeated.
func (g *sessionGuard) keepLost() {
	if !g.rescues {
		return
	}
	g.lostKept.Do(func() {
		g.rescuer.Take(g.remains())
		g.ss.nodes.mu.Lock()
		defer g.ss.nodes.mu.Unlock()
		for _, n := range g.ss.nodes.byIno {
			g.keepName(n)
		}
	})
}

// remains returns what would be left of the session if it ended now.
func (g *sessionGuard) remains() rescue.Ended {
	return rescue.Ended{At: g.s.opts.Now(), Journal: g.journal, Cache: g.ss.cache, EntryOf: g.lastEntry,
		IsSuspect: g.ss.hasFailedCheck.Load(), Deferred: g.deferredPages}
}

// keepName remembers the name of a node that is about to be forgotten.
func (g *sessionGuard) keepName(n *node) {
	if !g.rescues {
		return
	}
	in := n.in.Load()
	if e, ok := n.entry(); ok && in != freedInode {
		g.rescuer.Names.Add(n.ino, e, in == nil || in.IsDir())
	}
}

// lastEntry returns the name under which this session or an earlier one met an inode last.
func (g *sessionGuard) lastEntry(ino uint64) (rescue.Entry, bool) {
	if n := g.ss.nodes.peek(ino); n != nil {
		if e, ok := n.entry(); ok {
			return e, true
		}
	}
	return g.rescuer.Names.Get(ino)
}

// startRescue rescues what earlier sessions have lost. Server.begin waits for this work before the next session takes
// operations. So none of the rescue's operations is repeated in a session that lacks the ones before it.
func (g *sessionGuard) startRescue() {
	if !g.rescues {
		return
	}
	g.ss.spawn(func(ctx context.Context) {
		for again := true; again; again = g.awaitUnsent(ctx) {
			g.rescuer.Run(context.WithValue(ctx, rescueKey{}, true), &rescueSession{s: g.s, changed: map[uint64]bool{}})
		}
	})
}

// rescueKey marks the context of a rescue, which uses the Server's ordinary calls. Only the lossGuard sets and reads it.
type rescueKey struct{}

// isRescue reports whether an operation belongs to a rescue.
func isRescue(ctx context.Context) bool { return ctx.Value(rescueKey{}) != nil }

// awaitFence follows a flush that has returned err. If a fence has refused it, awaitFence waits for the session's end.
func (g *sessionGuard) awaitFence(ctx context.Context, err error) {
	if g.rescues && isSessionEnd(stderrors.Unwrap(err)) {
		_ = g.s.awaitEnd(ctx, g.ss) // err says more
	}
}

// watch makes the session the one of which the rescuer keeps a provisional copy.
func (g *sessionGuard) watch() {
	if g.rescues {
		g.rescuer.Watch(g.remains)
	}
}
