package fs

import (
	"bytes"
	"cmp"
	"context"
	stderrors "errors"
	"syscall"

	"dfs/fs/internal/mover"
	"dfs/fs/internal/pagecoherence"
	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/pool/slot"
)

const (
	// writeStep is how many bytes of data one record of a write carries at most.
	writeStep = 256 << 10
	// writeHold is how many bytes are written under one holding of the lock.
	writeHold = 4 << 20
	// streamCachedBytes is how much of a stream stays in the block cache if the kernel caches it too. It is more than
	// can be dirty.
	streamCachedBytes = 48 << 20
)

// Write writes data. It goes in steps of at most writeStep bytes, each a record that has its data and the size
// that goes with it, so a full store may end it between two (ShortWrite); an O_APPEND write of up to writeHold bytes is contiguous.
func (s *Server) Write(ctx context.Context, id Handle, data []byte, off uint64, killPriv bool) (at uint64, err error) {
	h, err := s.handles.get(id)
	if err != nil {
		return 0, err
	}
	return s.write(ctx, h, data, off, writing{killPriv: killPriv, atEnd: h.flags&syscall.O_APPEND != 0})
}

// WriteAs is Write that appends if and only if atEnd.
func (s *Server) WriteAs(ctx context.Context, id Handle, data []byte, off uint64, killPriv, atEnd bool) (at uint64, err error) {
	return s.WriteIO(ctx, id, data, off, IOPages, killPriv, atEnd)
}

// WriteIO implements KernelIO.
func (s *Server) WriteIO(ctx context.Context, id Handle, data []byte, off uint64, kind IOKind, killPriv, atEnd bool) (at uint64, err error) {
	h, err := s.handles.get(id)
	if err != nil {
		return 0, err
	}
	how := writing{kind: kind, killPriv: killPriv, atEnd: atEnd}
	if kind == IOWriteBack {
		return s.writeBack(ctx, writeBack{h: h, data: data, off: off, how: how})
	}
	return s.write(ctx, h, data, off, how)
}

// writing says how to write.
type writing struct {
	kind     IOKind
	killPriv bool
	atEnd    bool
	part     bool   // of a copy: not its end
	copied   uint64 // of a copy: bytes done with this
	isOld    bool   // of a write-back: its pages may date from an earlier session
	before   []byte // the part of the piece that was written before a wait for room
	room     admission
	by       rescue.User

	sentUnder  *session                   // of a write-back; nil between two sessions
	stalePages pagecoherence.Invalidation // of pages that lack the write
}

func (s *Server) write(ctx context.Context, h *handle, data []byte, off uint64, w writing) (at uint64, err error) {
	if !h.mayWrite() || h.dir {
		return 0, errors.Of(errors.KindBadHandle)
	}
	at = off
	w.by = h.opener
	for done := 0; done < len(data) || done == 0; {
		piece := data[done:min(len(data), done+writeHold)]
		var start uint64
		err := s.doThrough(ctx, h, func(ss *session) (err error) {
			if err := h.tellLostWrite(off, w); err != nil {
				return err
			}
			if err := ss.interlockWrite(h.ino, off, len(data), &w); err != nil {
				return err
			}
			h.hold(ss)
			w.isOld = w.kind == IOWriteBack && (w.isOld || s.kernel.RefusesWriteBack(h.ino) || ss != w.sentUnder)
			how := w
			how.part = w.part || done+len(piece) < len(data)
			if w.kind == IOWriteBack {
				start, err = ss.writeBackPiece(ctx, h, piece, off+uint64(done), how)
			} else if err = ss.awaitContact(ctx); err == nil {
				start, err = ss.writePiece(ctx, h, piece, off+uint64(done), how)
			}
			return err
		})
		if err != nil {
			if w.isOld || w.kind == IOWriteBack && !s.Live() {
				s.oldStoresFailed(h.ino)
			}
			return s.cutShort(ctx, h, at, done, err)
		}
		if done == 0 {
			at = start
		}
		if done += len(piece); len(piece) == 0 {
			break
		}
	}
	if h.sync() {
		return at, s.fsync(ctx, h)
	}
	return at, nil
}

// cutShort answers a write at `at` of which a piece ended with err after `done` bytes of others.
func (s *Server) cutShort(ctx context.Context, h *handle, at uint64, done int, err error) (uint64, error) {
	var short *ShortWrite
	switch {
	case stderrors.As(err, &short):
		if done == 0 {
			at = short.At
		}
		done, err = done+short.Done, short.Cause
	case done == 0 || errors.Is(err, errors.KindIO): // the session may have ended, and the pieces before be lost
		return at, err
	}
	if h.sync() {
		if err := s.fsync(ctx, h); err != nil {
			return at, err
		}
	}
	return at, &ShortWrite{At: at, Done: done, Cause: err}
}

var writeKinds = [...]pagecoherence.IOKind{
	IOPages: pagecoherence.BufferedWrite, IODirect: pagecoherence.DirectWrite, IOWriteBack: pagecoherence.WriteBack,
}

// writeUse is how a write of these bytes uses the inode.
func (ss *session) writeUse(h *handle, r pagecoherence.Span, w writing) use {
	u := use{ino: h.ino, exclusive: true}
	if ss.s.opts.Invalidator == nil || w.atEnd || r.Empty() {
		return u
	}
	u.io = pagecoherence.IO{Kind: writeKinds[w.kind], Bytes: r}
	return u
}

func (ss *session) writePiece(ctx context.Context, h *handle, data []byte, off uint64, w writing) (at uint64, err error) {
	end := off + uint64(len(data))
	written := pagecoherence.Span{From: off, To: end}
	u := ss.writeUse(h, written, w)
	var pending *pagecoherence.Write
	if u.io.Kind == pagecoherence.BufferedWrite || u.io.Kind == pagecoherence.DirectWrite {
		n := ss.node(h.ino)
		defer ss.put(n)
		pending = n.kernel.BeginWrite(u.io)
		defer n.kernel.EndWrite(pending)
		if u.io.Kind == pagecoherence.BufferedWrite && !w.part {
			defer n.kernel.InodeUnlocks()
		}
	}
	for done := 0; ; {
		at, err = ss.writeLocked(ctx, u, pending, h, data[done:], off+uint64(done), &w)
		resumable := !w.atEnd || Written(err) == 0 // an append must stay contiguous
		switch {
		case err == nil:
			w.stalePages.Await()
			return at - uint64(done), nil
		case err == errAwaitRoom, resumable && w.room.asksAgain(ctx, ss, err):
			done += Written(err)
			w.before = data[:done]
			err = w.room.await(ctx, ss, h.ino)
		case stderrors.Is(err, errUnfinished):
			err = ss.freeBefore(ctx, ss.writeUse(h, ss.s.kernel.PageSize.LastPartial(written), w), end)
		}
		if err == nil {
			continue
		}
		if done == 0 {
			return 0, err
		}
		if short := new(ShortWrite); stderrors.As(err, &short) {
			done += short.Done
			err = short.Cause
		}
		return 0, ss.afterSteps(ctx, off, 0, uint64(done), err)
	}
}

// writeLocked does a piece. errUnfinished: it must wait for freeBefore.
func (ss *session) writeLocked(ctx context.Context, u use, pending *pagecoherence.Write, h *handle, data []byte, off uint64, w *writing) (uint64, error) {
	if err := ss.admitWrite(ctx, h.ino, off, len(data)); err != nil {
		return 0, err
	}
	l, err := ss.lockWrite(ctx, u, pending)
	if err != nil {
		return 0, err
	}
	defer ss.unlockSingle(l)
	sentFor := off
	n := l.n
	if w.kind == IOPages {
		n.kernel.NotePages() // they stay there, without a read
	}
	in, err := ss.loadForWrite(ctx, n, data, off, w.atEnd)
	if err != nil {
		return 0, err
	}
	if !in.IsRegular() {
		return 0, errors.Of(errors.KindInvalid)
	}
	if err := cmp.Or(w.checkOld(ss, n.ino), w.checkBefore(ctx, n, in, off)); err != nil {
		return 0, err
	}
	resumed := uint64(0) // bytes of an append that are there already
	if w.atEnd {
		off = in.Size
		n.kept.Store(off) // the appends before are answered; the size that the kernel knows may lack them
		if resumed, err = resumedAppend(ctx, in.Size, len(data)); err != nil {
			return 0, err
		}
	}
	if off > layout.MaxFileSize || uint64(len(data)) > layout.MaxFileSize-off {
		return 0, errors.Of(errors.KindFileTooBig)
	}
	if len(data) == 0 {
		return off, ss.answer(ctx, false)
	}
	if err := ss.settleTruncate(ctx, n, off+uint64(len(data))); err != nil {
		return 0, ss.afterSteps(ctx, off, resumed, 0, err)
	}
	movable, err := w.room.take(ctx, ss, n, off, off+uint64(len(data))-resumed, false)
	if err != nil {
		return 0, err
	}
	if u.io.Kind == pagecoherence.WriteBack {
		if data, err = n.restoreTails(ctx, in, data, off); err != nil {
			return 0, err
		}
	}
	n.limitMemory(ss.be.Log.Durable())
	written, err := ss.writeSteps(ctx, n, data[resumed:], off, resumed, *w, movable)
	n.hints.tail.Store(off + written)
	if err != nil {
		return 0, ss.afterSteps(ctx, off, resumed, written, err)
	}
	w.noteWritten(h, n, in.Size, sentFor, pagecoherence.Span{From: off, To: off + written})
	ss.expectRevoke(n)
	return off - resumed, ss.answer(ctx, true)
}

// noteWritten is pagecoherence.File.Written for a write by which the kernel raises its size.
func (w *writing) noteWritten(h *handle, n *node, before, sentFor uint64, landed pagecoherence.Span) {
	if h.kernel && w.kind != IOWriteBack {
		w.stalePages = n.kernel.Written(before, sentFor, landed)
	}
}

// checkBefore lets a write go on at off only if its first part has survived the wait for room, during which the file was
// unlocked. Otherwise the write ends short, because a complete one must be atomic. A mapping has no such promise.
func (w *writing) checkBefore(ctx context.Context, n *node, in *layout.Inode, off uint64) error {
	if len(w.before) == 0 || w.kind == IOWriteBack {
		return nil
	}
	now := make([]byte, len(w.before))
	got, err := n.data.ReadAt(ctx, in, now, off-uint64(len(now)))
	if err != nil || bytes.Equal(now[:got], w.before) {
		return err
	}
	return errors.New(errors.KindNoSpace, "the store was full, and the written part has changed during the wait for room")
}

// restoreTails is pagecoherence.File.RestoreTails on the contents of n.
func (n *node) restoreTails(ctx context.Context, in *layout.Inode, data []byte, off uint64) ([]byte, error) {
	return n.kernel.RestoreTails(data, off, in.Size, func(dst []byte, off uint64) error {
		_, err := n.data.ReadAt(ctx, in, dst, off)
		return err
	})
}

// afterSteps is the error of a write at off that err ended after `written` bytes, behind the resumed ones of an append: a ShortWrite if
// they stay.
func (ss *session) afterSteps(ctx context.Context, off, resumed, written uint64, err error) error {
	switch {
	case isSessionEnd(err) && written > 0 && ss.endsLosslessly(ctx):
		err = errors.New(errors.KindIO, "the session with the cluster was replaced during a write")
	case isSessionEnd(err) && written > 0:
		return errors.New(errors.KindIO, "the session with the cluster ended during a write: %w", err)
	case written+resumed == 0, isSessionEnd(err), errors.Is(err, errors.KindUnavailable): // the last: a thin client asks again what became of it
		return err
	}
	if err := ss.answer(ctx, true); err != nil {
		return err
	}
	return &ShortWrite{At: off - resumed, Done: int(resumed + written), Cause: err}
}

// loadForWrite loads the inode, and along with it the block that a small write changes in part: of an append the one in which
// the last append here ended, and those that others may have filled since. Which blocks are present is asked at the same time.
func (ss *session) loadForWrite(ctx context.Context, n *node, data []byte, off uint64, atEnd bool) (*layout.Inode, error) {
	const filledMax = 8
	if n.in.Load() != nil || !n.hints.inBlocks.Load() || len(data) >= blockSize || len(data) == 0 {
		return ss.load(ctx, n)
	}
	first, count := off/blockSize, uint64(1)
	if atEnd {
		first, count = n.hints.tail.Load()/blockSize, filledMax
	}
	asked := make(chan struct{})
	go func() {
		defer close(asked)
		n.data.PrefetchPresence(ctx, first)
	}()
	in, err := ss.handOver.loadAlong(ctx, n, first, count)
	<-asked
	if err != nil || in.MapPages > 0 {
		n.data.Reset()
	}
	return in, err
}

// resumedAppend is how many bytes of a thin client's append are the last ones of the file: another server wrote them, before it failed.
// KindIO if the file went on growing since.
func resumedAppend(ctx context.Context, size uint64, length int) (uint64, error) {
	part, ok := partDone(ctx)
	if !ok {
		return 0, nil
	}
	if size != part.At+part.Done || part.Done > uint64(length) {
		return 0, errors.New(errors.KindIO, "the first %d bytes of this append were written at %d before a file server failed, and the file has changed since: the rest was not", part.Done, part.At)
	}
	return part.Done, nil
}

// writeSteps writes data at off, behind the resumed bytes of an append. With an error it tells how many bytes were committed before.
func (ss *session) writeSteps(ctx context.Context, n *node, data []byte, off, resumed uint64, w writing,
	movable mover.Write) (written uint64, err error) {
	streams := n.streams(ss.queue, movable)
	if movable.Ino != 0 && !streams {
		if !movable.Streams() {
			if movable.Stored, err = n.data.Stored(ctx, off/slot.PieceBytes); err != nil {
				return 0, err
			}
		}
		defer ss.mover.Wrote(movable)
	}
	for done := 0; done < len(data); {
		at := off + uint64(done)
		step := min(len(data)-done, writeStep-int(at%blockSize))
		if streams {
			step = min(step, slot.PieceBytes-int(at%slot.PieceBytes))
		}
		end := done+step == len(data) && !w.part
		t := ss.newTx()
		t.noteWrite(&w, at, at+uint64(step))
		t.needed = w.room.promised()
		t.past = w.kind == IODirect && w.copied == 0 && !(w.atEnd && end)
		switch {
		case end && w.copied > 0:
			t.completes(completion{at: w.copied})
		case end:
			t.completes(completion{at: off - resumed - uint64(len(w.before))})
		case w.atEnd:
			t.completion = completion{state: layout.ClientPart, at: off - resumed, done: resumed + uint64(done+step)}
		}
		e, err := t.modify(ctx, n, w.killPriv)
		if err == nil && streams {
			t.stream, err = streamStep(ctx, n, movable, at, at+uint64(step))
		}
		if err == nil {
			err = e.Write(data[done:done+step], at, w.copied > 0)
		}
		if err == nil {
			err = t.commit(ctx)
		}
		t.done()
		if err != nil {
			return uint64(done), err
		}
		done += step
	}
	kernelCaches := w.kind == IOPages && ss.s.opts.Invalidator != nil
	if streams && kernelCaches && off >= streamCachedBytes {
		n.data.Evict((off-streamCachedBytes)/blockSize, len(data)/blockSize+1)
	}
	return uint64(len(data)), nil
}
