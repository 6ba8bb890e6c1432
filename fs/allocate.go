package fs

import (
	"context"
	stderrors "errors"
	"syscall"

	"dfs/fs/internal/pagecoherence"
	"dfs/fs/internal/space"
	"dfs/fs/layout"
	"dfs/internal/errors"
	"dfs/wal"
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
// steps of trimWindow blocks, from the start; a size grows with its step. Others may use the file between two.
func (s *Server) Allocate(ctx context.Context, id Handle, off, length uint64, mode uint32) error {
	h, err := s.handles.get(id)
	if err != nil {
		return err
	}
	if err := h.mayAllocate(off, length, mode); err != nil {
		return err
	}
	if err := h.takeLostWrite(); err != nil {
		return err
	}
	a := &allocation{from: off, to: off + length, at: off, mode: mode} // again, it goes on where it was: others may have written before that
	if part, ok := partDone(ctx); ok {
		a.at = max(a.at, part.At)
	}
	err = s.doThrough(ctx, h, func(ss *session) error {
		err := ss.allocateSteps(ctx, h, a)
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
}

// allocateSteps does an allocation window by window. The lock is given back after each: all may take minutes, and who keeps a lock for so long
// that others want loses the session.
func (ss *session) allocateSteps(ctx context.Context, h *handle, a *allocation) error {
	n := h.hold(ss)
	for {
		if err := ss.admit(ctx, admitSmall); err != nil {
			return err
		}
		err := ss.do1(ctx, exclusive(h.ino), func(n *node) error {
			defer n.kernel.InodeUnlocks()
			if err := ss.allocateNext(ctx, n, a, h.killPriv); err != nil || !a.done {
				return err
			}
			return ss.answer(ctx, true)
		})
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
func (ss *session) allocateNext(ctx context.Context, n *node, a *allocation, killPriv bool) error {
	in, err := ss.load(ctx, n)
	if err != nil {
		return err
	}
	if !in.IsRegular() {
		return errors.Of(errors.KindNoDevice)
	}
	if err := ss.settleTruncate(ctx, n, pagecoherence.WholeFile.To); err != nil {
		return err
	}
	if err := ss.allocateFrom(ctx, n, a); err != nil {
		return err
	}
	if a.at >= a.to {
		a.done = true
		return ss.replies.complete(ctx, 0)
	}
	stop := min(a.to, (a.at/(trimWindow*blockSize)+1)*(trimWindow*blockSize))
	last := stop == a.to
	if err := ss.allocateStep(ctx, n, a.at, stop, a.mode, killPriv, last); err != nil {
		return err
	}
	a.at, a.done = stop, last
	return nil
}

// allocateFrom looks at what the file is like before a window: whether there is room for all, and what need not be done.
func (ss *session) allocateFrom(ctx context.Context, n *node, a *allocation) error {
	in, first := n.in.Load(), a.at == a.from
	switch {
	case a.mode&fallocPunchHole != 0 && first:
		// Blocks may lie behind the end; a hole far behind it costs one look for each trimWindow.
		if dataBlocks(in) == 0 {
			a.to = min(a.to, max(a.from+1, in.Size))
		}
	case a.mode&fallocPunchHole != 0: // only where there is something
		next, err := ss.nextPresent(ctx, n, a.at/blockSize, (a.to+blockSize-1)/blockSize)
		if err != nil {
			return err
		}
		a.at = max(a.at, next*blockSize)
	case first:
		return ss.roomFor(ctx, in, (a.to-a.from)/blockSize)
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

// roomFor refuses an allocation of so many blocks that it cannot fit, before it fills the store. KindNoSpace.
func (ss *session) roomFor(ctx context.Context, in *layout.Inode, blocks uint64) error {
	have := dataBlocks(in)
	if blocks <= trimWindow || blocks <= have {
		return nil
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	for flushed := false; ; flushed = true {
		sp, err := ss.be.Store.Space(bctx)
		if err != nil {
			return ss.waited(ctx, err, "asking for the space")
		}
		free := sp.CapacityBlocks - min(sp.CapacityBlocks, sp.UsedBlocks)
		if blocks-have <= free {
			return nil
		}
		if flushed {
			return errors.New(errors.KindNoSpace, "an allocation of %d blocks where %d are free: %w", blocks, free, space.ErrFull)
		}
		if err := ss.be.Log.Flush(bctx, 0); err != nil { // as in reserve: what is pending may free blocks
			return ss.waited(ctx, err, "flushing before the store is called full")
		}
	}
}

// allocateStep does [off, end), within one window; last: that completes the call.
func (ss *session) allocateStep(ctx context.Context, n *node, off, end uint64, mode uint32, killPriv, last bool) error {
	t := ss.newTx()
	defer t.done()
	t.completion = completion{state: layout.ClientPart, at: end}
	if last {
		t.completes(completion{})
	}
	in := t.edit(n)
	if err := ss.clearPriv(ctx, t, n, in, killPriv); err != nil {
		return err
	}
	ss.stampChange(in, true)
	if in.Flags&layout.FlagInline != 0 {
		done, err := allocateInline(ctx, t, n, in, off, end, mode)
		if !done {
			t.completion = completion{}
		}
		if err == nil {
			err = t.commit(ctx)
		}
		if done || err != nil {
			return err
		}
		// The data went to block 0 in a record of its own: zeros take effect before ranges in one record.
		return ss.allocateStep(ctx, n, off, end, mode, killPriv, last)
	}
	var err error
	switch {
	case mode&fallocPunchHole != 0:
		err = ss.punch(ctx, t, n, in, off, end)
	case mode&fallocZeroRange != 0:
		err = ss.zeroRange(ctx, t, n, in, off, end)
	default:
		err = ss.fillHoles(ctx, t, n, in, off/blockSize, (end+blockSize-1)/blockSize)
	}
	if err != nil {
		return err
	}
	if mode&fallocKeepSize == 0 {
		in.Size = max(in.Size, end)
	}
	return t.commit(ctx)
}

// allocateInline does what can be done to inline data; else it moves the data to block 0, done false.
func allocateInline(ctx context.Context, t *tx, n *node, in *layout.Inode, off, end uint64, mode uint32) (done bool, err error) {
	keep := mode&fallocKeepSize != 0
	if mode&fallocPunchHole == 0 && (end > uint64(in.InlineRoom()) || keep && end > in.Size) {
		return false, spillFile(ctx, t, n, in)
	}
	size := in.Size
	if !keep {
		size = max(size, end)
	}
	fresh := make([]byte, size)
	copy(fresh, in.Inline)
	if mode&(fallocPunchHole|fallocZeroRange) != 0 && off < size {
		clear(fresh[off:min(end, size)])
	}
	in.Inline, in.Size = fresh, size
	return true, nil
}

// zeroEdges zeroes the bytes of [off, end) in blocks that are covered in part, where they are present, and returns the whole blocks between.
func (ss *session) zeroEdges(ctx context.Context, t *tx, n *node, off, end uint64) (first, last uint64, err error) {
	first, last = (off+blockSize-1)/blockSize, end/blockSize
	zero := func(from, to uint64) error {
		b := from / blockSize
		if !t.spilled(n, b) {
			if there, err := ss.isPresent(ctx, n, b); err != nil || !there {
				return err
			}
		}
		return ss.patch(ctx, t, n, b, int(from%blockSize), zeroBlock[:to-from])
	}
	if first > last {
		return first, first, zero(off, end)
	}
	if off%blockSize != 0 {
		if err := zero(off, first*blockSize); err != nil {
			return 0, 0, err
		}
	}
	if end%blockSize != 0 {
		if err := zero(last*blockSize, end); err != nil {
			return 0, 0, err
		}
	}
	return first, last, nil
}

func (ss *session) punch(ctx context.Context, t *tx, n *node, in *layout.Inode, off, end uint64) error {
	first, last, err := ss.zeroEdges(ctx, t, n, off, end)
	if err != nil || first == last {
		return err
	}
	there, err := ss.present(ctx, n, first, last-first)
	if err != nil || there == 0 {
		return err
	}
	in.Blocks -= there
	t.trims = append(t.trims, txTrim{span: wal.Span{VDisk: n.ino, Block: first, Count: last - first}})
	t.marks = append(t.marks, txMark{n: n, first: first, count: last - first})
	return nil
}

func (ss *session) zeroRange(ctx context.Context, t *tx, n *node, in *layout.Inode, off, end uint64) error {
	first, last, err := ss.zeroEdges(ctx, t, n, off, end)
	if err != nil {
		return err
	}
	if first < last {
		there, err := ss.present(ctx, n, first, last-first)
		if err != nil {
			return err
		}
		in.Blocks += last - first - there
		t.zero(n, first, last-first)
	}
	// The ends are allocated too.
	for _, b := range [...]uint64{off / blockSize, (end - 1) / blockSize} {
		if b < first || b >= last {
			if err := ss.fillHoles(ctx, t, n, in, b, b+1); err != nil {
				return err
			}
			if off/blockSize == (end-1)/blockSize {
				break
			}
		}
	}
	return nil
}

// zero makes whole blocks present, holding zeros.
func (t *tx) zero(n *node, first, count uint64) {
	t.trims = append(t.trims, txTrim{span: wal.Span{VDisk: n.ino, Block: first, Count: count}, zero: true})
	t.marks = append(t.marks, txMark{n: n, first: first, count: count, present: true})
}

// fillHoles makes the absent blocks of [first, last) present.
func (ss *session) fillHoles(ctx context.Context, t *tx, n *node, in *layout.Inode, first, last uint64) error {
	if t.spilled(n, first) {
		first++
	}
	for b := first; b < last; {
		c, err := ss.presenceOf(ctx, n, b/presenceChunkBlocks)
		if err != nil {
			return err
		}
		base := b / presenceChunkBlocks * presenceChunkBlocks
		stop := min(last-base, presenceChunkBlocks)
		from := c.next(b-base, stop, false)
		to := c.next(from, stop, true)
		if from < to {
			in.Blocks += to - from
			t.zero(n, base+from, to-from)
		}
		b = base + to
	}
	return nil
}

// copyStep is how much CopyRange moves at a time.
const copyStep = 1 << 20

// CopyRange copies bytes between files on the server's side. Like the system call it may copy less than asked
// for, at the end of the source. Zeros take no room where the target has a hole, so most of the source's holes stay ones.
func (s *Server) CopyRange(ctx context.Context, from Handle, fromOff uint64, to Handle, toOff, length uint64) (uint64, error) {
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
		n, err := s.ReadIO(ctx, from, buf[:min(length-done, copyStep)], fromOff+done, IODirect)
		step := writing{kind: IODirect, killPriv: dst.killPriv, part: done+uint64(n) < length && n == len(buf), copied: done + uint64(n)}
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
