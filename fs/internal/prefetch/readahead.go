package prefetch

import (
	"context"
	"math/bits"
	"runtime"
	"sync"
	"time"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/progress"
	"dfs/pool"
	"dfs/pool/slot"
)

const (
	// readAheadMin is the first size of the window, in bytes. It doubles whenever the run is twice as long.
	readAheadMin = 128 << 10
	// ReadAheadDefault is its greatest size. A far link raises that up to readAheadFarMax.
	ReadAheadDefault, readAheadFarMax = 4 << 20, 16 << 20
	// Programs often read only the head of a file that has more than headOnlyBytesMin, such as a photo's preview.
	headOnlyBytesMin = 1 << 20
	// yieldFor is how long the read-ahead on a slow link pauses after another reader's miss.
	yieldFor = 2 * progress.WindowTime
	// pinnedReadMax bounds a background read, which holds its file's lock. All replicas have been asked by then.
	pinnedReadMax = 5 * time.Second
)

// Reader tracks the sequential reads through one descriptor, in bytes. The zero value is ready for use.
type Reader struct {
	mu        sync.Mutex
	start     uint64 // where the run began
	next      uint64 // the expected offset of the next read
	requested uint64 // the end of what has been prefetched
	window    uint64
}

// miss is the begin of a run with data that no read-ahead could have foreseen. That reader's next one probably follows soon.
type miss struct {
	reader *Reader
	at     time.Time
}

// reach bounds the read-ahead of one file.
type reach struct {
	fileSize, windowMax uint64
	headStart           int // see Rules
	// byPieces makes the prefetched range end with a piece. Each request for a part of a piece costs one operation on
	// each disk with a data shard of that piece.
	byPieces bool
}

// step is what follows from one read.
type step struct {
	from, to  uint64 // the bytes to prefetch, if from < to
	window    uint64 // 0 after a seek
	beginsRun bool
}

// advance records a read of [off, end).
func (r *Reader) advance(off, end uint64, limits reach) step {
	r.mu.Lock()
	defer r.mu.Unlock()
	slack := max(readAheadMin, 2*(end-off), r.window) // the kernel's read-ahead arrives in any order
	if isSeek := off+slack < r.next || off > r.next+slack || off != 0 && r.next == 0; isSeek {
		r.start, r.next = off, end
		r.requested, r.window = 0, 0
		return step{beginsRun: true}
	}
	r.next = max(r.next, end)
	r.window = min(max(uint64(1)<<(bits.Len64((r.next-r.start)/2)+limits.headStart), readAheadMin), limits.windowMax)
	unit := max(min(r.window/2, contents.ReadRun*blockSize), 1) // a large window advances by whole chunks of the store
	to := (r.next + r.window) / unit * unit
	if limits.byPieces {
		to = max(pieceStart(to), pieceEnd(r.next))
	}
	s := step{from: max(r.requested, r.next), to: min(to, limits.fileSize), window: r.window, beginsRun: r.start == off}
	r.requested = max(r.requested, s.to)
	return s
}

// postpone leaves the bytes from off on to the next read.
func (r *Reader) postpone(off uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requested = min(r.requested, off)
}

// pieceStart and pieceEnd round an offset down and up to the border of a piece.
func pieceStart(off uint64) uint64 { return off / slot.PieceBytes * slot.PieceBytes }
func pieceEnd(off uint64) uint64   { return pieceStart(off + slot.PieceBytes - 1) }

// Read is a program's read, as LoadForRead has prepared it.
type Read struct {
	Inode   *layout.Inode
	Pattern pool.Pattern // for the read itself
	Streams bool         // the run goes through a file that is larger than the cache
}

// LoadForRead is Nodes.Load for a read of the bytes [off, end), and fetches what will probably be read next.
func (p *Prefetcher) LoadForRead(ctx context.Context, n Node, r *Reader, off, end uint64) (Read, error) {
	// An open file whose inode is not cached has lost its lock to another mount. That says nothing about its neighbours.
	if off == 0 && n.Inode() != nil {
		p.access(n, Data).Wait(ctx)
	}
	first := off / blockSize
	count := max(contents.BlocksFor(end), first) - first
	in, err := p.loadAlong(ctx, n, first, count)
	if err != nil {
		return Read{}, err
	}
	n.Hints().lastRead.set(first, count)
	read := Read{Inode: in}
	if readsBlocks := off < min(end, in.Size) && in.Flags&layout.FlagInline == 0; readsBlocks && p.ss.ReadAheadBytes > 0 {
		p.readAhead(ctx, &read, n, r, off, end)
	}
	return read, nil
}

func (p *Prefetcher) readAhead(ctx context.Context, read *Read, n Node, r *Reader, off, end uint64) {
	in, rules := read.Inode, p.Rules()
	cacheBytes, limit := int64(p.ss.Cache.Limit())*blockSize, int64(p.ss.ReadAheadBytes)
	if limit == ReadAheadDefault {
		limit = max(limit, p.Budget.lead(rules))
	}
	limit = min(limit, cacheBytes/4)
	budget, _ := p.Budget.room()
	budget = max(budget, slot.PieceBytes) // with less, no read-ahead would measure the link again
	byPieces := in.MapPages > 0 && limit >= slot.PieceBytes
	s := r.advance(off, end,
		reach{fileSize: in.Size, windowMax: uint64(min(limit, budget)), headStart: rules.headStart, byPieces: byPieces})
	read.Streams = s.window == uint64(limit) && in.Size > uint64(cacheBytes)
	if passesOthers := s.beginsRun && p.Budget.ReadsAhead.Load() > 0; rules.sharesLink && s.window > 0 && !passesOthers {
		read.Pattern = pool.Sequential
	}
	mayYield := rules.sharesLink && p.Budget.isSlow()
	if mayYield && s.beginsRun && !n.Data().Cached(off/blockSize) {
		p.lastMiss.Store(&miss{r, time.Now()})
	}
	isHead := end <= readAheadMin && in.Size > headOnlyBytesMin
	border := min(pieceEnd(end), s.to)
	splitsPiece := byPieces && s.from == end && end < border
	switch {
	case isHead && rules.sharesLink:
		r.postpone(s.from)
		p.readNow(ctx, n, off, end, pool.Random)
	case mayYield && p.lastMiss.Load().holdsUp(r):
		r.postpone(s.from)
	case splitsPiece && !n.Data().Cached((end-1)/blockSize): // one request fetches that piece for the read and the prefetch
		p.readLater(n, r, border, s.to)
		p.readNow(ctx, n, max(off, pieceStart(end)), border, read.Pattern)
	default:
		p.readLater(n, r, s.from, s.to)
	}
}

func (m *miss) holdsUp(r *Reader) bool {
	return m != nil && m.reader != r && time.Since(m.at) < yieldFor
}

// readNow reads the bytes [from, to) of one piece into the cache.
func (p *Prefetcher) readNow(ctx context.Context, n Node, from, to uint64, pattern pool.Pattern) {
	ctx, cancel := briefly(ctx)
	defer cancel()
	end, began := p.Budget.Begin(int64(to-from)), time.Now()
	fetched := n.Data().Prefetch(ctx, from/blockSize, contents.BlocksFor(to), pattern)
	end(int64(fetched)*blockSize, time.Since(began))
}

// readLater reads the bytes [from, to) in the background. What the budget refuses is left for r's next read.
func (p *Prefetcher) readLater(n Node, r *Reader, from, to uint64) {
	if evictsThemFirst := p.ss.Cache.Limit() < 4*contents.ReadRun; evictsThemFirst || from >= to {
		return
	}
	for first := from / blockSize; first < contents.BlocksFor(to); first = (first/contents.ReadRun + 1) * contents.ReadRun {
		if !p.Budget.admitsReadAhead(p.Rules()) {
			r.postpone(first * blockSize)
			return
		}
		count := min(contents.ReadRun-first%contents.ReadRun, contents.BlocksFor(to)-first)
		p.Budget.ReadsAhead.Add(1)
		end, began := p.Budget.Begin(int64(count)*blockSize), time.Now()
		p.ss.Go(func(ctx context.Context) {
			defer p.Budget.ReadsAhead.Add(-1)
			growStack()
			n := p.ss.Get(inoOf(n))
			defer p.ss.Put(n)
			fetched := p.readIfIdle(ctx, n, first, count)
			end(fetched*blockSize, time.Since(began))
		})
	}
}

// growStack gives a new goroutine the stack that a read from the network needs. Growing it in steps, each time with
// many frames to adjust, would cost a twentieth of the mount's time for a long read.
//
//go:noinline
func growStack() {
	var frame [12 << 10]byte
	runtime.KeepAlive(&frame)
}

// readIfIdle reads blocks of data if n can be locked without a wait. It returns how many it has fetched.
func (p *Prefetcher) readIfIdle(ctx context.Context, n Node, first, count uint64) (fetched int64) {
	ctx, cancel := progress.WithTimeout(ctx, pinnedReadMax)
	defer cancel()
	p.ss.IfIdle(n, func() {
		if exists(n.Inode()) { // only the inode says where the blocks are
			fetched = int64(n.Data().Prefetch(ctx, first, first+count, pool.Sequential))
		}
	})
	return fetched
}
