package fs

import (
	"context"
	"sync"
	"syscall"
	"time"

	"dfs/blockstore"
	"dfs/fs/internal/blockcache"
	"dfs/fs/internal/pagecoherence"
	"dfs/fs/layout"
	"dfs/internal/errors"
	"dfs/lockserver"
)

// readRun is how many blocks one store read of file data asks for (1 MiB).
const readRun = 256

// frameRun is a scratch of frame references.
type frameRun [readRun]*blockcache.Frame

var runPool = sync.Pool{New: func() any { return new(frameRun) }}

// Read fills dst from off.
func (s *Server) Read(ctx context.Context, id Handle, dst []byte, off uint64) (int, error) {
	return s.ReadIO(ctx, id, dst, off, IOPages)
}

// ReadIO implements KernelIO.
func (s *Server) ReadIO(ctx context.Context, id Handle, dst []byte, off uint64, kind IOKind) (int, error) {
	h, err := s.handles.get(id)
	if err != nil {
		return 0, err
	}
	if !h.mayRead() || h.dir {
		return 0, errors.Of(errors.KindBadHandle)
	}
	for {
		ss, err := s.session(ctx)
		if err == nil {
			err = h.fail()
		}
		if err != nil {
			return 0, err
		}
		if !ss.enter() {
			s.cur.CompareAndSwap(ss, nil)
			continue
		}
		n, err := ss.readHandle(ctx, h, dst, off, kind)
		ss.leave()
		if err == nil || !isSessionEnd(err) {
			return n, err
		}
		if err := s.awaitEnd(ctx, ss); err != nil {
			return 0, err
		}
	}
}

// lockRead takes the lock of a read.
func (ss *session) lockRead(ctx context.Context, h *handle, r pagecoherence.Span, kind IOKind) (pin, error) {
	if kind == IOPages && ss.s.opts.Invalidator != nil {
		return ss.lockFill(ctx, h, r)
	}
	return ss.lockSingle(ctx, shared(h.ino))
}

func (ss *session) readHandle(ctx context.Context, h *handle, dst []byte, off uint64, kind IOKind) (int, error) {
	if off == 0 {
		ss.siblings.beforeRead(ctx, h.ino)
	}
	l, err := ss.lockRead(ctx, h, pagecoherence.Span{From: off, To: off + uint64(len(dst))}, kind)
	if err != nil {
		return 0, err
	}
	n, touch := l.n, false
	defer func() { // before the answer, behind the locks: it waits for nothing
		ss.unlockSingle(l)
		if touch {
			ss.touchAtime(h.ino)
		}
	}()
	first, end := off/blockSize, (off+uint64(len(dst))+blockSize-1)/blockSize
	in, err := ss.handOver.loadAlong(ctx, n, first, end-min(first, end))
	if err != nil {
		return 0, err
	}
	n.hints.noteRead(first, end-min(first, end))
	streaming := ss.prefetch.beforeRead(h, in, off, uint64(len(dst)))
	got, err := ss.readAt(ctx, n, in, dst, off)
	if err != nil {
		return 0, err
	}
	if got < len(dst) {
		n.kernel.NoteSize(in.Size)
	}
	if streaming && kind == IOPages && ss.s.opts.Invalidator != nil {
		// The kernel caches these blocks now. Here they would be gone before a second pass, and push others out.
		ss.cache.Evict(layout.DataAddr(h.ino, first), got/blockSize)
	}
	if err := ss.answer(ctx, false); err != nil {
		return 0, err
	}
	touch = !ss.s.opts.NoAtime && h.flags&syscall.O_NOATIME == 0 && n.needsAtime(in, ss.s.opts.Now())
	return got, nil
}

// readAt reads the bytes of a locked inode; it returns fewer than asked for only at the end.
func (ss *session) readAt(ctx context.Context, n *node, in *layout.Inode, dst []byte, off uint64) (int, error) {
	if in.IsDir() {
		return 0, errors.Of(errors.KindIsDir)
	}
	if off >= in.Size {
		return 0, nil
	}
	dst = dst[:min(uint64(len(dst)), in.Size-off)]
	if in.Flags&layout.FlagInline != 0 {
		return copy(dst, in.Inline[off:]), nil
	}
	if in.Blocks == 0 {
		clear(dst)
		return len(dst), nil
	}
	for done := 0; done < len(dst); {
		at := off + uint64(done)
		step := min(len(dst)-done, readRun*blockSize-int(at%blockSize))
		if err := ss.readBlocks(ctx, n, dst[done:done+step], at); err != nil {
			return 0, err
		}
		done += step
	}
	return len(dst), nil
}

// readBlocks reads at most readRun blocks.
func (ss *session) readBlocks(ctx context.Context, n *node, dst []byte, off uint64) error {
	first := off / blockSize
	count := int((off+uint64(len(dst))-1)/blockSize - first + 1)
	run := runPool.Get().(*frameRun)
	frames := run[:count]
	hits := ss.cache.GetRun(layout.DataAddr(n.ino, first), frames)
	for i, f := range frames {
		if f != nil {
			copyBlock(dst, off, first+uint64(i), f.Data())
		}
	}
	var err error
	if hits < count {
		err = ss.readMisses(ctx, n, dst, off, first, frames)
	}
	ss.cache.Unref(frames...)
	clear(frames)
	runPool.Put(run)
	return err
}

// copyBlock copies what dst (which stands for the bytes from off on) wants of a block.
func copyBlock(dst []byte, off, block uint64, data []byte) {
	start := block * blockSize
	if start >= off {
		copy(dst[start-off:], data)
	} else {
		copy(dst, data[off-start:])
	}
}

// readMisses reads the blocks without a frame: holes that are known are zeros, others come from the store,
// in runs, one request for each block at a time.
func (ss *session) readMisses(ctx context.Context, n *node, dst []byte, off, first uint64, frames []*blockcache.Frame) error {
	for i := 0; i < len(frames); {
		b := first + uint64(i)
		if frames[i] != nil {
			i++
			continue
		}
		if n.pres.knownAbsent(b) {
			copyBlock(dst, off, b, zeroBlock[:])
			i++
			continue
		}
		want := 1
		for i+want < len(frames) && frames[i+want] == nil {
			want++
		}
		got, err := ss.fillRun(ctx, n, b, want, func(j int, data []byte) { copyBlock(dst, off, b+uint64(j), data) })
		if err != nil {
			return err
		}
		i += got
	}
	return nil
}

// fillRun brings the first blocks of a run into the cache, at least one, and shows them to see.
func (ss *session) fillRun(ctx context.Context, n *node, first uint64, want int, see func(i int, data []byte)) (int, error) {
	a := layout.DataAddr(n.ino, first)
	bctx, cancel := ss.bound(ctx) // for the wait for another's read and one's own
	defer cancel()
	for {
		f, late, err := ss.cache.Get(bctx, a)
		if err != nil {
			return 0, ss.waited(ctx, err, "waiting for a read")
		}
		if f != nil {
			see(0, f.Data())
			ss.cache.Unref(f)
			return 1 + ss.seeCached(n, first+1, want-1, func(i int, data []byte) { see(1+i, data) }), nil
		}
		if got, err := ss.fetchRun(bctx, n, first, want, late, see); got > 0 || err != nil {
			return got, ss.waited(ctx, err, "reading")
		}
	}
}

// seeCached shows the blocks from first on to see, up to the first that is not cached, and returns their number.
func (ss *session) seeCached(n *node, first uint64, want int, see func(i int, data []byte)) (seen int) {
	run := runPool.Get().(*frameRun)
	frames := run[:want]
	ss.cache.GetRun(layout.DataAddr(n.ino, first), frames)
	for ; seen < want && frames[seen] != nil; seen++ {
		see(seen, frames[seen].Data())
	}
	ss.cache.Unref(frames...)
	clear(frames)
	runPool.Put(run)
	return seen
}

// fetchRun reads blocks that are neither cached nor being read, from first on, up to a hole that is known: what was freed there a moment
// ago the store may have still. 0 if the first one is cached or being read. late: also those that are being read, see Cache.Get.
func (ss *session) fetchRun(ctx context.Context, n *node, first uint64, want int, late bool, see func(i int, data []byte)) (int, error) {
	for i := 1; i < want; i++ {
		if n.pres.knownAbsent(first + uint64(i)) {
			want = i
		}
	}
	// Blocks that a pending record zeroes are not in the cache: the store must have them first.
	if err := ss.flushZeros(ctx, n); err != nil {
		return 0, err
	}
	l := blockcache.NewLoad(late)
	frames := ss.cache.Claim(layout.DataAddr(n.ino, first), want, l)
	if len(frames) == 0 {
		return 0, nil
	}
	span := blockstore.ReadSpan{VDisk: n.ino, Block: first, Count: uint64(len(frames))}
	err := ss.readInto(ctx, []blockstore.ReadSpan{span}, ss.minIndex(n.id()), frames)
	ss.cache.Loaded(frames, l, err)
	if err != nil {
		return 0, err
	}
	if see != nil {
		for i, f := range frames {
			see(i, f.Data())
		}
	}
	ss.cache.Unref(frames...)
	return len(frames), nil
}

// readInto reads the blocks of spans, at most blockstore.ReadBlocksMax, into frames that the caller has claimed.
func (ss *session) readInto(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64, frames []*blockcache.Frame) error {
	blocks := make([][]byte, len(frames))
	for i, f := range frames {
		blocks[i] = f.Data()
	}
	return ss.readBuffers(ctx, spans, minIndex, blocks)
}

// readBuffers is readInto with one buffer for each block.
func (ss *session) readBuffers(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64, blocks [][]byte) error {
	return ss.ask(ctx, "reading blocks", func(ctx context.Context) error {
		return blockstore.ReadInto(ctx, ss.be.Store, spans, minIndex, blocks)
	})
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
	id := lockserver.LockID(ino)
	if !ss.be.Clerk.TryAcquire(lockserver.Request{ID: id, Mode: lockserver.Exclusive}) {
		return
	}
	defer ss.be.Clerk.Unpin(id)
	n := ss.node(ino)
	defer ss.put(n)
	n.kernel.Pinned(lockserver.Exclusive)
	if !n.lk.tryLock(true) {
		return
	}
	defer n.lk.unlock(true)
	in := n.in.Load()
	if in == nil || in == freedInode {
		return
	}
	t := ss.newTx()
	defer t.done()
	e := t.edit(n)
	e.Atime = layout.Later(e.Atime, ss.now())
	t.optional = true
	defer n.hints.wrote.Store(n.hints.wrote.Load()) // reading makes no writer
	if err := t.commit(ss.ctx); err != nil {
		ss.s.log.Debug("setting an access time", "inode", ino, "err", err)
	}
}
