package fs

import (
	"context"
	"syscall"

	"dfs/internal/vocab/feed"
)

// This file turns committed operations into notices; see package feed. An operation announces before it unlocks.

func (at entryAt) place() feed.Place { return feed.Place{Dir: at.dir, Name: at.name} }

// announce queues a notice, unless that is about an upload under a share's temporary name.
func (ss *session) announce(n feed.Notice) {
	if isUpload := n.Type == syscall.S_IFREG && n.At.IsTemporary(); !isUpload {
		ss.outbox.Add(n)
	}
}

// announceName announces the creation or the removal of a name.
func (ss *session) announceName(kind feed.Kind, ino uint64, mode uint32, at entryAt) {
	ss.announce(feed.Notice{Kind: kind, Type: mode & typeMask, Ino: ino, At: at.place()})
}

// announceRename notes and announces the new names of all that a rename has moved.
func (ss *session) announceRename(r *renaming) {
	from, to := entryAt{r.dir, r.name}, entryAt{r.newDir, r.newName}
	r.cn.met(to)
	if r.exch {
		r.vn.met(from)
		first, second := r.cn, r.vn
		if from.place().IsTemporary() { // the old file's Delete must precede the upload's Create
			first, second = second, first
			from, to = to, from
		}
		ss.announceMove(first, from, to, 0)
		ss.announceMove(second, to, from, 0)
		return
	}
	if r.vn != nil {
		r.vn.unlinked(to)
	}
	ss.announceMove(r.cn, from, to, r.victim)
}

// announceMove announces an upload that gets its final name as a new file.
func (ss *session) announceMove(n *node, from, to entryAt, victim uint64) {
	in := n.in.Load()
	switch {
	case in.IsRegular() && from.place().IsTemporary():
		ss.announceName(feed.Create, n.ino, in.Mode, to)
		if !ss.s.handles.writable(n.ino) {
			ss.announceName(feed.CloseWrite, n.ino, in.Mode, to)
		}
	case in.IsRegular() && to.place().IsTemporary():
		ss.announceName(feed.Delete, n.ino, in.Mode, from)
	default:
		ss.announce(feed.Notice{Kind: feed.Move, Type: in.Mode & typeMask, Ino: n.ino, At: from.place(), To: to.place(),
			Victim: victim})
	}
}

// namelessGap stands for the changes to a file that this server has not met under any name, or has forgotten since.
var namelessGap = feed.NewGap("a file has changed whose name its writer does not know")

// announceChange announces a Modify or an Attrib of n, which is loaded.
func (ss *session) announceChange(kind feed.Kind, n *node) {
	if !ss.outbox.IsOn() {
		return
	}
	in, at := n.in.Load(), n.at.Load()
	switch {
	case in.Nlink == 0:
	case in.IsDir() && (at == nil || at.dir != in.Parent):
		ss.announceName(kind, n.ino, in.Mode, entryAt{})
	case at != nil:
		ss.announceName(kind, n.ino, in.Mode, *at)
	case !ss.s.handles.writable(n.ino), !n.owesGap.Swap(true):
		ss.announce(namelessGap)
	}
}

// announceSetAttr chooses the kinds as Linux does, in fsnotify_change. The commit of a truncation announces itself.
func (ss *session) announceSetAttr(n *node, a SetAttr) {
	setsAtime := a.Atime != nil || a.AtimeNow
	setsMtime := a.Mtime != nil || a.MtimeNow
	setsPermissions := a.Mode != nil || a.UID != nil || a.GID != nil
	if setsPermissions || setsAtime && setsMtime {
		ss.announceChange(feed.Attrib, n)
	}
	if setsMtime && !setsAtime && a.Size == nil {
		ss.announceChange(feed.Modify, n)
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

// announceClose announces the release of a handle that was open for writing. The caller holds no lock.
func (ss *session) announceClose(n *node, ending feed.Ending) {
	owesGap := n.owesGap.Swap(false)
	in, at := n.in.Load(), n.at.Load()
	isRemoved := in != nil && in.Nlink == 0
	isComplete := !isRemoved && ending == feed.Closed
	if owesGap || isComplete && at == nil {
		ss.announce(namelessGap)
	}
	if isComplete && at != nil {
		ss.announceName(feed.CloseWrite, n.ino, syscall.S_IFREG, *at)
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
