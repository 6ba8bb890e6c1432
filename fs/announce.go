package fs

import (
	"context"
	"syscall"

	"dfs/fs/restoring"
	"dfs/internal/vocab/feed"
)

// announcer turns a session's committed operations into the notices from which other mounts make inotify events; see
// package feed. It has one method for each kind of event. An operation announces before it unlocks.
type announcer struct {
	outbox  *feed.Outbox // has the lock; nil if the clerk announces nothing
	handles *handleTable
}

// isOn reports whether another mount wants notices.
func (a *announcer) isOn() bool { return a.outbox.IsOn() }

func (at entryAt) place() feed.Place { return feed.Place{Dir: at.dir, Name: at.name} }

// notice queues a notice, unless that is about an upload under a share's temporary name.
func (a *announcer) notice(n feed.Notice) {
	if isUpload := n.Type == syscall.S_IFREG && n.At.IsTemporary(); !isUpload {
		a.outbox.Add(n)
	}
}

// name announces the creation or the removal of a name.
func (a *announcer) name(kind feed.Kind, ino uint64, mode uint32, at entryAt) {
	a.notice(feed.Notice{Kind: kind, Type: mode & typeMask, Ino: ino, At: at.place()})
}

// rename notes and announces the new names of all that a rename has moved.
func (a *announcer) rename(r *renaming) {
	from, to := entryAt{r.dir, r.name}, entryAt{r.newDir, r.newName}
	r.cn.met(to)
	if r.exch {
		r.vn.met(from)
		first, second := r.cn, r.vn
		if from.place().IsTemporary() { // the old file's Delete must precede the upload's Create
			first, second = second, first
			from, to = to, from
		}
		a.move(first, from, to, 0)
		a.move(second, to, from, 0)
		return
	}
	if r.vn != nil {
		r.vn.unlinked(to)
	}
	a.move(r.cn, from, to, r.victim)
}

// move announces an upload that gets its final name as a new file.
func (a *announcer) move(n *node, from, to entryAt, victim uint64) {
	in := n.in.Load()
	switch {
	case in.IsRegular() && from.place().IsTemporary():
		a.name(feed.Create, n.ino, in.Mode, to)
		if !a.handles.writable(n.ino) {
			a.name(feed.CloseWrite, n.ino, in.Mode, to)
		}
	case in.IsRegular() && to.place().IsTemporary():
		a.name(feed.Delete, n.ino, in.Mode, from)
	default:
		a.notice(feed.Notice{Kind: feed.Move, Type: in.Mode & typeMask, Ino: n.ino, At: from.place(), To: to.place(),
			Victim: victim})
	}
}

// namelessGap stands for the changes to a file that this server has not met under any name, or has forgotten since.
var namelessGap = feed.NewGap("a file has changed whose name its writer does not know")

// change announces a Modify or an Attrib of n, which is loaded.
func (a *announcer) change(kind feed.Kind, n *node) {
	if !a.isOn() {
		return
	}
	in, at := n.in.Load(), n.at.Load()
	switch {
	case in.Nlink == 0:
	case in.IsDir() && (at == nil || at.dir != in.Parent):
		a.name(kind, n.ino, in.Mode, entryAt{})
	case at != nil:
		a.name(kind, n.ino, in.Mode, *at)
	case !a.handles.writable(n.ino), !n.owesGap.Swap(true):
		a.notice(namelessGap)
	}
}

// setAttr chooses the kinds as Linux does, in fsnotify_change. The commit of a truncation announces itself.
func (a *announcer) setAttr(n *node, set SetAttr) {
	setsAtime := set.Atime != nil || set.AtimeNow
	setsMtime := set.Mtime != nil || set.MtimeNow
	setsPermissions := set.Mode != nil || set.UID != nil || set.GID != nil
	if setsPermissions || setsAtime && setsMtime {
		a.change(feed.Attrib, n)
	}
	if setsMtime && !setsAtime && set.Size == nil {
		a.change(feed.Modify, n)
	}
}

// SetEnding implements KernelFS.
func (s *Server) SetEnding(id Handle, ending feed.Ending) {
	if h, err := s.handles.get(id); err == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.ending = ending
	}
}

// abandon releases a handle that its writer has not closed. Nobody is left to hear of lost data.
func (s *Server) abandon(ctx context.Context, id Handle) {
	s.SetEnding(id, feed.Abandoned)
	_ = s.Release(ctx, id)
}

// close announces the release of a handle that was open for writing. The caller holds no lock.
func (a *announcer) close(n *node, ending feed.Ending) {
	owesGap := n.owesGap.Swap(false)
	in, at := n.in.Load(), n.at.Load()
	isRemoved := in != nil && in.Nlink == 0
	isComplete := !isRemoved && ending == feed.Closed
	if owesGap || isComplete && at == nil {
		a.notice(namelessGap)
	}
	if isComplete && at != nil {
		a.name(feed.CloseWrite, n.ino, syscall.S_IFREG, *at)
	}
}

// seen notes a name from a lookup or a listing. A listing has unlocked its directory by then, so an upload may have its
// final name already. The temporary one must not return, because it would hide the upload's close.
func (n *node) seen(at entryAt) {
	if at.place().IsTemporary() {
		n.at.CompareAndSwap(nil, &entryAt{at.dir, at.name})
	} else {
		n.met(at)
	}
}

// linked notes a further name of n. Notices use the new name, or the former one if the new one is removed first.
func (n *node) linked(at entryAt) { n.formerAt.Store(n.at.Swap(&at)) }

// unlinked notes the removal of a name of n, which is loaded. The last name stays, for messages.
func (n *node) unlinked(at entryAt) {
	if former := n.formerAt.Load(); former != nil && *former == at {
		n.formerAt.Store(nil)
	}
	if last := n.at.Load(); last != nil && *last == at && n.in.Load().Nlink > 0 {
		n.at.Store(n.formerAt.Swap(nil))
	}
}

// placement notes and announces the name that a restorer has given to a file.
func (a *announcer) placement(p *pins, pl restoring.Placement) {
	n, to := p.of(pl.File.Ino), entryOfName(pl.To)
	n.met(to)
	if pl.From.Dir != 0 {
		a.move(n, entryOfName(pl.From), to, pl.Replaces.Ino)
		return
	}
	mode := n.in.Load().Mode
	if pl.Replaces.Ino != 0 {
		a.name(feed.Delete, pl.Replaces.Ino, mode, to)
	}
	a.name(feed.Create, n.ino, mode, to)
}
