package fs

import (
	"context"
	"syscall"
	"time"

	"dfs/fs/internal/pagecoherence"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/lockserver"
)

// Read fills dst from off.
func (s *Server) Read(ctx context.Context, id Handle, dst []byte, off uint64, opt ReadOptions) (int, error) {
	h, err := s.handles.get(id)
	if err != nil {
		return 0, err
	}
	if !h.mayRead() || h.dir {
		return 0, errors.Of(errors.KindBadHandle)
	}
	var got int
	var seen sighting
	err = s.do(ctx, func(ss *session) (err error) {
		if err = h.fail(); err == nil {
			got, err = ss.readHandle(ctx, h, dst, off, opt.Kind, &seen)
		}
		return err
	})
	if err == nil {
		s.guard.noteRead(ctx, h, seen)
	}
	return got, err
}

// lockRead takes the lock of a read.
func (ss *session) lockRead(ctx context.Context, h *handle, r pagecoherence.Span, kind IOKind) (pin, error) {
	if kind == IOPages && ss.s.opts.Invalidator != nil {
		return ss.nodes.lockFill(ctx, h, r)
	}
	return ss.nodes.lockSingle(ctx, shared(h.ino))
}

func (ss *session) readHandle(ctx context.Context, h *handle, dst []byte, off uint64, kind IOKind, seen *sighting) (int, error) {
	arrived := time.Now()
	l, err := ss.lockRead(ctx, h, pagecoherence.Span{From: off, To: off + uint64(len(dst))}, kind)
	if err != nil {
		return 0, err
	}
	n, touch := l.n, false
	defer func() { // before the answer, behind the locks: it waits for nothing
		ss.nodes.unlockSingle(l)
		if touch {
			ss.touchAtime(h.ino)
		}
	}()
	read, err := ss.prefetch.LoadForRead(ctx, n, &h.reader, off, off+uint64(len(dst)))
	if err != nil {
		return 0, err
	}
	in := read.Inode
	if kind == IOPages && ss.s.opts.Invalidator != nil {
		n.kernel.BeforeFill(ctx, arrived, pagecoherence.Span{From: off, To: off + uint64(len(dst))}, in.Size)
	}
	got, err := n.data.ReadAt(ctx, in, dst, off, read.Pattern)
	if err != nil {
		return 0, err
	}
	if got < len(dst) {
		n.kernel.NoteSize(in.Size)
	}
	if read.Streams && kind == IOPages && ss.s.opts.Invalidator != nil {
		// The kernel caches these blocks now. Here they would be gone before a second pass, and push others out.
		n.data.Evict(off/blockSize, got/blockSize)
	}
	if err := ss.answer(ctx, false); err != nil {
		return 0, err
	}
	*seen = ss.guard.see(n, in)
	touch = !ss.s.opts.NoAtime && h.flags&syscall.O_NOATIME == 0 && n.needsAtime(in, ss.s.opts.Now())
	return got, nil
}

// needsAtime is relatime: atime moves if it is not after mtime and ctime, or a day old.
func (n *node) needsAtime(in *layout.Inode, now time.Time) bool {
	if in.Mtime.Before(in.Atime) && in.Ctime.Before(in.Atime) && now.Unix()-in.Atime.Sec < 86400 {
		return false
	}
	last := n.atimeTried.Load()
	return now.Unix()-last >= 60 && n.atimeTried.CompareAndSwap(last, now.Unix())
}

// touchAtime sets atime if the exclusive lock is at hand and nobody else works on the inode. It does not wait.
func (ss *session) touchAtime(ino uint64) {
	if !ss.guard.inContact() {
		return
	}
	n := ss.nodes.get(ino)
	defer ss.nodes.put(n)
	ss.nodes.ifIdle(n, lockserver.Exclusive, func() {
		in := n.in.Load()
		if in == nil || in == freedInode {
			return
		}
		t := ss.newTx()
		defer t.done()
		e := t.edit(n)
		e.Atime = layout.Later(e.Atime, ss.now())
		t.kind = txOptional
		defer n.hints.wrote.Store(n.hints.wrote.Load()) // reading makes no writer
		if err := t.commit(ss.ctx); err != nil {
			ss.s.log.Debug("setting an access time", "inode", ino, "err", err)
		}
	})
}
