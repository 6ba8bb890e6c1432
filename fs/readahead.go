package fs

import (
	"context"
	"math/bits"
	"runtime"
	"time"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/internal/pool"
	"dfs/internal/pool/slot"
	"dfs/lockserver"
)

// prefetcher schedules reads ahead of a sequential reader. It only fills the cache, so correctness never depends on it.
type prefetcher struct {
	ss     *session
	budget readBudget
}

const (
	// readAheadMin is the first size of the window, in bytes. It doubles whenever the run is twice as long.
	readAheadMin = 128 << 10
	// readAheadDefault is its greatest size. A far link raises that up to readAheadFarMax.
	readAheadDefault, readAheadFarMax = 4 << 20, 16 << 20
	// headStartMax keeps the window within 8 times the run, which bounds what is read in vain.
	headStartMax = 3
	// Programs often read only the head of a file that has more than headOnlyBytesMin, such as a photo's preview.
	headOnlyBytesMin = 1 << 20
	// readAheadSlackMin is the least distance from the expected offset at which a read still counts as sequential.
	readAheadSlackMin = 128 << 10
)

// readWindow tracks the sequential reads through one handle, in bytes. handle.mu guards it.
type readWindow struct {
	start     uint64 // where the run began
	next      uint64 // the expected offset of the next read
	requested uint64 // the end of what has been prefetched
	size      uint64
	// headStart multiplies the size by 2^headStart. From afar, each doubling would otherwise cost a round trip.
	headStart int
	// byPieces makes the prefetched range end with a piece. Each request for a part of a piece costs one operation on
	// each disk with a data shard of that piece.
	byPieces bool
	// passesOthers keeps the first read of a run from waiting behind other readers' read-ahead.
	passesOthers bool
}

// advance records a read of [off, end) and returns the bytes to prefetch, if from < to.
func (w *readWindow) advance(off, end, fileSize, limit uint64) (from, to uint64) {
	slack := max(readAheadSlackMin, 2*(end-off), w.size) // the kernel's read-ahead arrives in any order
	if off+slack < w.next || off > w.next+slack || off != 0 && w.next == 0 {
		*w = readWindow{start: off, next: end}
		return 0, 0
	}
	w.next = max(w.next, end)
	w.size = min(max(uint64(1)<<(bits.Len64((w.next-w.start)/2)+w.headStart), readAheadMin), limit)
	step := max(min(w.size/2, contents.ReadRun*blockSize), 1) // a large window advances by whole chunks of the store
	to = (w.next + w.size) / step * step
	if w.byPieces {
		to = max(pieceStart(to), pieceEnd(w.next))
	}
	from, to = max(w.requested, w.next), min(to, fileSize)
	w.requested = max(w.requested, to)
	return from, to
}

// pieceStart and pieceEnd round an offset down and up to the border of a piece.
func pieceStart(off uint64) uint64 { return off / slot.PieceBytes * slot.PieceBytes }
func pieceEnd(off uint64) uint64   { return pieceStart(off + slot.PieceBytes - 1) }

// beforeRead prefetches behind a read of the bytes [off, end), if the reads through h are sequential. It reports whether
// they stream a file that is larger than the cache. The caller has locked n.
func (p *prefetcher) beforeRead(ctx context.Context, h *handle, n *node, in *layout.Inode, off, end uint64) (streaming bool) {
	cacheBytes := p.ss.cache.Limit() * blockSize
	distance := progress.Distance(p.ss.s.link)
	limit := p.ss.s.opts.ReadAheadBytes
	if limit == readAheadDefault {
		limit = max(limit, p.budget.leadFor(distance))
	}
	limit = min(limit, cacheBytes/4)
	if limit <= 0 || end == off || off >= in.Size || in.Flags&layout.FlagInline != 0 {
		return false
	}
	slow := distance > 0 && p.budget.isSlow(distance) // nearby, the disks are the limit, and they need long reads
	busy := distance > 0 && p.budget.isBusy()
	h.mu.Lock()
	byPieces := in.MapPages > 0 && limit >= slot.PieceBytes
	h.window.byPieces = byPieces
	h.window.headStart = min(bits.Len64(uint64(distance/progress.FarRoundTrip)), headStartMax)
	from, to := h.window.advance(off, end, in.Size, uint64(min(limit, p.budget.bytes())))
	streaming = h.window.size == uint64(limit) && in.Size > uint64(cacheBytes)
	beginsRun := h.window.start == off
	h.window.passesOthers = beginsRun && busy
	h.mu.Unlock()
	if slow && beginsRun && !n.data.Cached(off/blockSize) {
		p.budget.noteMiss(h)
	}
	delaysHead := distance > 0 && end <= readAheadMin && in.Size > headOnlyBytesMin
	delaysOthers := slow && p.budget.othersWait(h)
	if delaysHead || delaysOthers {
		h.postponeReadAhead(from)
		if delaysHead {
			p.readPiece(ctx, n, off, end)
		}
		return streaming
	}
	splitsPiece := byPieces && from == end && end < min(pieceEnd(end), to)
	if !splitsPiece || n.data.Cached((end-1)/blockSize) {
		p.bytes(h, from, to)
		return streaming
	}
	// The read itself misses the piece in which the prefetch begins, so one request fetches that piece for both.
	border := min(pieceEnd(end), to)
	p.bytes(h, border, to)
	p.readPiece(p.contextFor(ctx, h), n, max(off, pieceStart(end)), border)
	return streaming
}

// contextFor returns the context for the read through h that follows beforeRead.
func (p *prefetcher) contextFor(ctx context.Context, h *handle) context.Context {
	if !p.ss.s.isFar() {
		return ctx
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.window.size == 0 || h.window.passesOthers {
		return ctx
	}
	return pool.Sequential(ctx)
}

// bytes reads the bytes [from, to) in the background. What the budget refuses is left for the next read through h.
func (p *prefetcher) bytes(h *handle, from, to uint64) {
	for first, last := from/blockSize, (to+blockSize-1)/blockSize; from < to && first < last; {
		count := min(contents.ReadRun-first%contents.ReadRun, last-first)
		if !p.blocks(h.ino, first, count) {
			h.postponeReadAhead(first * blockSize)
			return
		}
		first += count
	}
}

// postponeReadAhead leaves the bytes from off on to the next read through h.
func (h *handle) postponeReadAhead(off uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.window.requested = min(h.window.requested, off)
}

// readPiece reads the bytes [from, to) of one piece into the cache. Some of them may be damaged although the reader's
// own are not, so it waits at most joinPatience.
func (p *prefetcher) readPiece(ctx context.Context, n *node, from, to uint64) {
	ctx, cancel := progress.WithTimeout(ctx, joinPatience)
	defer cancel()
	began := time.Now()
	fetched := n.data.Prefetch(ctx, from/blockSize, (to+blockSize-1)/blockSize)
	p.budget.note(int64(fetched)*blockSize, time.Since(began))
}

// blocks reads file data in the background if the inode's locks can be had without a wait. It gives up on damaged
// blocks after askPatience, because it holds those locks. It reports false if the budget has no room.
func (p *prefetcher) blocks(ino, first, count uint64) bool {
	ss := p.ss
	if ss.cache.Limit() < 4*contents.ReadRun {
		return true // so small a cache would evict them before they are read
	}
	end := p.budget.begin(int64(count)*blockSize, progress.Distance(ss.s.link))
	if end == nil {
		return false
	}
	ss.spawn(func(ctx context.Context) {
		growStack()
		n := ss.node(ino)
		defer ss.put(n)
		end(int64(p.read(ctx, n, first, count)) * blockSize)
	})
	return true
}

// growStack gives a new goroutine the stack that a read from the network needs. Growing it in steps, each time with
// many frames to adjust, would cost a twentieth of the mount's time for a long read.
//
//go:noinline
func growStack() {
	var frame [12 << 10]byte
	runtime.KeepAlive(&frame)
}

// read is blocks in the foreground. It returns the number of blocks that it has fetched.
func (p *prefetcher) read(ctx context.Context, n *node, first, count uint64) (fetched int) {
	ctx, cancel := progress.WithTimeout(pool.Sequential(ctx), askPatience)
	defer cancel()
	p.ss.ifIdle(n, lockserver.Shared, func() {
		if in := n.in.Load(); in != nil && in != freedInode { // only the inode says where the blocks are
			fetched = n.data.Prefetch(ctx, first, first+count)
		}
	})
	return fetched
}
