package fs

import (
	"context"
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
	if s.rescuer == nil {
		return away.RescueState{}
	}
	ss := s.latest()
	if ss != nil && ss.hasReached(stateEnded) { // SessionEnded may not have got that far
		ss.keepLost()
	}
	return s.rescuer.State()
}

func (s serverRescue) DirtyFiles() (files away.Files) {
	ss := s.cur.Load()
	if ss == nil || ss.journal == nil {
		return files
	}
	inos := ss.journal.AtRisk()
	for ino := range s.deferred.files() {
		if !slices.Contains(inos, ino) {
			inos = append(inos, ino)
		}
	}
	files.Count = len(inos)
	for _, ino := range inos[:min(len(inos), rescue.NamesMax)] {
		files.First = append(files.First, rescue.Path(ino, ss.lastEntry))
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

// noteWrite tells the journal of a write to the bytes [off, end).
func (t *tx) noteWrite(w *writing, off, end uint64) {
	t.noted.by = w.by
	if !w.atEnd {
		t.noted.writeOff, t.noted.writeEnd = off, end
	}
}

// nameChange is a name that an operation gives to an inode, or takes from it. A rename does both.
type nameChange struct {
	n        *node
	from, to entryAt
}

// noteName tells the journal of a name. from or to may be zero.
func (t *tx) noteName(c *Caller, n *node, from, to entryAt) {
	if t.ss.journal != nil {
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

// swapAndNote is swap, and notes the operation in the journal.
func (t *tx) swapAndNote(ctx context.Context) {
	var room [4]rescue.Change
	changes := room[:0]
	isExempt := clientRequestOf(ctx) != nil || isRescue(ctx)
	for _, ti := range t.inodes {
		c := rescue.Change{Old: ti.old, New: ti.new, Exempt: isExempt, By: t.noted.by, Access: t.noted.access}
		if ti.n == t.modified {
			c.Modifies = true
			c.Cleared = t.blocks.Cleared(&ti.n.data)
			c.Truncates = t.noted.truncates
			c.WriteOff, c.WriteEnd = t.noted.writeOff, t.noted.writeEnd
		}
		for _, name := range t.noted.names {
			if name.n == ti.n {
				c.Unlinked, c.Linked = name.from.entry(), name.to.entry()
			}
		}
		changes = append(changes, c)
	}
	if k := t.ss.s.interlock(); k != nil && !t.ss.hasReached(stateStopped) { // a change that is lost already ends no protection
		k.Note(changes)
	}
	t.ss.journal.Note(t.gen, changes, t.swap)
}

// flushIfUnrescuable makes a committed change durable if the rescuer has no room for it. The caller may hold locks.
func (ss *session) flushIfUnrescuable(ctx context.Context) error {
	if ss.journal == nil || !ss.s.rescuer.IsFull() || isRescue(ctx) {
		return nil
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	err := ss.waited(ctx, ss.queue.Flush(bctx, 0), "flushing")
	if isSessionEnd(err) {
		return errors.New(errors.KindIO, "the session with the cluster ended before the change was durable: %w", err)
	}
	return err
}

// keepLost gives the lost files of a stopped or ended session to the rescuer. It must precede freeCache, and may be
// repeated.
func (ss *session) keepLost() {
	if ss.journal == nil {
		return
	}
	ss.lostKept.Do(func() {
		ss.s.rescuer.Take(ss.remains())
		ss.nodes.mu.Lock()
		defer ss.nodes.mu.Unlock()
		for _, n := range ss.nodes.byIno {
			ss.keepName(n)
		}
	})
}

// remains returns what would be left of the session if it ended now.
func (ss *session) remains() rescue.Ended {
	return rescue.Ended{At: ss.s.opts.Now(), Journal: ss.journal, Cache: ss.cache, EntryOf: ss.lastEntry,
		IsSuspect: ss.hasFailedCheck.Load(), Deferred: ss.s.deferredPages}
}

// keepName remembers the name of a node that is about to be forgotten.
func (ss *session) keepName(n *node) {
	if ss.journal == nil {
		return
	}
	in := n.in.Load()
	if e, ok := n.entry(); ok && in != freedInode {
		ss.s.rescuer.Names.Add(n.ino, e, in == nil || in.IsDir())
	}
}

// entry returns the name under which n was met last, unless that was a lookup of "..".
func (n *node) entry() (rescue.Entry, bool) {
	at := n.at.Load()
	if at == nil || at.name == ".." {
		return rescue.Entry{}, false
	}
	return at.entry(), true
}

// lastEntry returns the name under which this session or an earlier one met an inode last.
func (ss *session) lastEntry(ino uint64) (rescue.Entry, bool) {
	if n := ss.nodes.peek(ino); n != nil {
		if e, ok := n.entry(); ok {
			return e, true
		}
	}
	if ss.s.rescuer == nil {
		return rescue.Entry{}, false
	}
	return ss.s.rescuer.Names.Get(ino)
}

// awaitingRescue returns the inode numbers of the files that the rescuer holds.
func (s *Server) awaitingRescue() map[uint64]bool {
	if s.rescuer == nil {
		return nil
	}
	return s.rescuer.Inodes()
}

// startRescue rescues what earlier sessions have lost. Server.begin waits for this work before the next session takes
// operations. So none of the rescue's operations is repeated in a session that lacks the ones before it.
func (ss *session) startRescue() {
	if ss.journal == nil {
		return
	}
	ss.spawn(func(ctx context.Context) {
		for again := true; again; again = ss.awaitUnsent(ctx) {
			ss.s.rescuer.Run(context.WithValue(ctx, rescueKey{}, true), &rescueSession{s: ss.s, changed: map[uint64]bool{}})
		}
	})
}

type rescueKey struct{}

// isRescue reports whether an operation belongs to a rescue.
func isRescue(ctx context.Context) bool { return ctx.Value(rescueKey{}) != nil }
