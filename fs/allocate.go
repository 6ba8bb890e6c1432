package fs

import (
	"context"
	stderrors "errors"
	"syscall"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/pagecoherence"
	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// Linux's fallocate modes and lseek's whences.
const (
	fallocKeepSize  = 0x01
	fallocPunchHole = 0x02
	fallocZeroRange = 0x10
	seekData        = 3
	seekHole        = 4
)

// Allocate is fallocate(2): modes 0, KEEP_SIZE, PUNCH_HOLE|KEEP_SIZE, ZERO_RANGE and ZERO_RANGE|KEEP_SIZE. It goes in
// steps of one window, from the start; a size grows with its step. Others may use the file between two.
func (s *Server) Allocate(ctx context.Context, c *Caller, id Handle, off, length uint64, mode uint32) error {
	h, err := s.handles.get(id)
	if err != nil {
		return err
	}
	if err := h.mayAllocate(off, length, mode); err != nil {
		return err
	}
	// again, it goes on where it was: others may have written before that
	a := &allocation{from: off, to: off + length, at: off, mode: mode, by: h.opener, writer: c}
	if part, ok := partDone(ctx); ok {
		a.at = max(a.at, part.At)
	}
	err = s.doThrough(ctx, h, func(ss *session) error {
		if err := h.takeLostWrite(); err != nil {
			return err
		}
		if mode&(fallocPunchHole|fallocZeroRange) != 0 {
			if err := ss.guard.interlockBytes(h.ino, a.at, a.to); err != nil {
				return err
			}
		}
		err := a.allocateSteps(ctx, ss, h)
		if err != nil && !isSessionEnd(err) {
			ss.dropAllocated(h.hold(ss), pagecoherence.Span{From: off, To: off + length})
		}
		return err
	})
	if err == nil && h.sync() {
		return s.fsync(ctx, h)
	}
	return err
}

// dropAllocated makes the kernel look anew at a file of which a part of r may have been allocated or zeroed: after an error it keeps the size and
// the pages that it has.
func (ss *session) dropAllocated(n *node, r pagecoherence.Span) {
	if inv := ss.s.opts.Invalidator; inv != nil {
		inv.DropAttr(Ino(n.ino))
		n.kernel.InvalidatePages(ss.s.kernel.PageSize.Pages(r), pagecoherence.LockedWait)
	}
}

// allocation is an Allocate under way.
type allocation struct {
	from, to uint64
	at       uint64 // where the next step begins
	mode     uint32
	done     bool
	pooled   bool // the blocks count against the pool
	large    bool // beyond the session's credit, so other mounts must see it at once
	room     admission
	by       rescue.User
	writer   *Caller // see WriteOptions.Writer
}

// allocateSteps does an allocation window by window. The lock is given back after each: all may take minutes, and who keeps a lock for so long
// that others want loses the session.
func (a *allocation) allocateSteps(ctx context.Context, ss *session, h *handle) error {
	n := h.hold(ss)
	if err := a.choosePool(ctx, ss, h.ino); err != nil {
		return err
	}
	for {
		if err := ss.admit(ctx, admitSmall); err != nil {
			return err
		}
		err := ss.nodes.do1(ctx, exclusive(h.ino), func(n *node) error {
			defer n.kernel.InodeUnlocks()
			before, err := ss.nodes.load(ctx, n)
			if err != nil {
				return err
			}
			if err := a.allocateNext(ctx, ss, n, h.killPriv); err != nil || !a.done {
				return err
			}
			n.replyResized(ctx, n.in.Load(), pagecoherence.Zeroing, before.Size)
			return ss.answer(ctx, true)
		})
		if err == errAwaitRoom {
			err = a.room.await(ctx, ss, h.ino)
		}
		if a.done && a.large && err == nil {
			return ss.flushNode(ctx, n)
		}
		if a.done || err != nil && !stderrors.Is(err, errUnfinished) {
			return err
		}
		// Nothing else slows this down, and replicas need a while for a window.
		if err := ss.flushNode(ctx, n); err != nil {
			return err
		}
	}
}

// allocateNext does the next window of an allocation.
func (a *allocation) allocateNext(ctx context.Context, ss *session, n *node, killPriv bool) error {
	in, err := ss.nodes.load(ctx, n)
	if err != nil {
		return err
	}
	if !in.IsRegular() {
		return errors.Of(errors.KindNoDevice)
	}
	if err := ss.settleTruncate(ctx, n, pagecoherence.WholeFile.To); err != nil {
		return err
	}
	a.pooled = a.pooled && in.Flags&layout.FlagKeep == 0
	if err := a.allocateFrom(ctx, ss, n); err != nil {
		return err
	}
	if a.at >= a.to {
		a.done = true
		return ss.replies.complete(ctx, 0)
	}
	const windowBytes = contents.WindowBlocks * blockSize
	stop := min(a.to, (a.at/windowBytes+1)*windowBytes)
	if a.pooled {
		err = a.room.takeZeros(ctx, ss, n, a.at, stop)
	} else if a.mode&fallocPunchHole == 0 {
		_, err = a.room.take(ctx, ss, n, a.at, stop, true)
	}
	if err != nil {
		return err
	}
	if err := a.allocateStep(ctx, ss, n, stop, killPriv); err != nil {
		return err
	}
	a.at, a.done = stop, stop == a.to
	return nil
}

// allocateFrom looks at what the file is like before a window: whether there is room for all, and what need not be done.
func (a *allocation) allocateFrom(ctx context.Context, ss *session, n *node) error {
	in, first := n.in.Load(), a.at == a.from
	switch {
	case a.mode&fallocPunchHole != 0 && first:
		// Blocks may lie behind the end; a hole far behind it costs one look for each window.
		if contents.DataBlocks(in) == 0 {
			a.to = min(a.to, max(a.from+1, in.Size))
		}
	case a.mode&fallocPunchHole != 0: // only where there is something
		next, err := n.data.SkipHoles(ctx, a.at/blockSize, (a.to+blockSize-1)/blockSize)
		if err != nil {
			return err
		}
		a.at = max(a.at, next*blockSize)
	case first:
		if err := ss.quotas.fits(ctx, in, (a.to-a.from)/blockSize); err != nil || a.pooled {
			return err
		}
		return ss.space.fits(ctx, in, (a.to-a.from)/blockSize)
	case a.mode&fallocKeepSize == 0 && in.Size < a.at:
		a.at = a.to // it was truncated since the last window: as if that had come after all of them
	}
	return nil
}

// mayAllocate checks the arguments of Allocate.
func (h *handle) mayAllocate(off, length uint64, mode uint32) error {
	switch {
	case !h.mayWrite() || h.dir:
		return errors.Of(errors.KindBadHandle)
	case mode != 0 && mode != fallocKeepSize && mode != fallocPunchHole|fallocKeepSize &&
		mode != fallocZeroRange && mode != fallocZeroRange|fallocKeepSize:
		return errors.Of(errors.KindNotSupported)
	case length == 0:
		return errors.Of(errors.KindInvalid)
	case off > layout.MaxFileSize || length > layout.MaxFileSize-off:
		return errors.Of(errors.KindFileTooBig)
	}
	return nil
}

// allocateStep does [a.at, end), within one window.
func (a *allocation) allocateStep(ctx context.Context, ss *session, n *node, end uint64, killPriv bool) error {
	t := ss.newTx()
	defer t.done()
	t.noted.by = a.by
	t.completion = completion{state: layout.ClientPart, at: end}
	if end == a.to {
		t.completes(completion{})
	}
	e, err := t.modify(ctx, n, killPriv, a.writer)
	if err != nil {
		return err
	}
	done, err := e.Allocate(a.at, end, a.mode, a.pooled)
	if err != nil {
		return err
	}
	if !done {
		t.completion = completion{}
	}
	if err := t.commit(ctx); err != nil || done {
		return err
	}
	return a.allocateStep(ctx, ss, n, end, killPriv)
}

// copyStep is how much CopyRange moves at a time.
const copyStep = 1 << 20

// CopyRange copies bytes between files on the server's side. Like the system call it may copy less than asked
// for, at the end of the source. Zeros take no room where the target has a hole, so most of the source's holes stay ones.
func (s *Server) CopyRange(ctx context.Context, c *Caller, from Handle, fromOff uint64, to Handle, toOff, length uint64) (uint64, error) {
	src, err := s.handles.get(from)
	if err != nil {
		return 0, err
	}
	dst, err := s.handles.get(to)
	if err != nil {
		return 0, err
	}
	switch {
	case src.dir || dst.dir:
		return 0, errors.Of(errors.KindIsDir)
	case !src.mayRead() || !dst.mayWrite() || dst.flags&syscall.O_APPEND != 0:
		return 0, errors.Of(errors.KindBadHandle)
	case src.ino == dst.ino && fromOff < toOff+length && toOff < fromOff+length:
		return 0, errors.Of(errors.KindInvalid)
	case toOff > layout.MaxFileSize || length > layout.MaxFileSize-toOff:
		return 0, errors.Of(errors.KindFileTooBig)
	}
	buf := make([]byte, min(length, copyStep))
	for done := uint64(0); done < length; {
		n, err := s.Read(ctx, from, buf[:min(length-done, copyStep)], fromOff+done, ReadOptions{Kind: IODirect})
		step := writing{kind: IODirect, killPriv: dst.killPriv, writer: c, copied: done + uint64(n)}
		step.part = step.copied < length && n == len(buf)
		if err == nil && n > 0 {
			_, err = s.write(ctx, dst, buf[:n], toOff+done, step)
		}
		switch {
		case err != nil:
			if done += uint64(Written(err)); done == 0 {
				return 0, err
			}
			return done, s.copiedInPart(ctx, done)
		case n == 0:
			return done, s.copiedInPart(ctx, done)
		}
		if done += uint64(n); !step.part {
			return done, nil
		}
	}
	return 0, nil
}

// copiedInPart notes that a thin client's copy is done, which ended before the piece that was to be its last.
func (s *Server) copiedInPart(ctx context.Context, done uint64) error {
	if done == 0 || clientRequestOf(ctx) == nil {
		return nil
	}
	return s.do(ctx, func(ss *session) error { return ss.replies.complete(ctx, done) })
}
