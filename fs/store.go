package fs

import (
	"context"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsimage/zeroed"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/wal"
)

// blockReader reads from the store and the pool, past the cache. Each read gives way to a lasting revoke: see patience.go.
type blockReader struct {
	be     *Backend
	pool   pool.Client // nil without Options.Pool
	wanted *wanted
	waits  clusterWaits
	// outageLimit is twice QuorumWait, which is how long a buffered read waits: the kernel repeats it once.
	outageLimit time.Duration

	waiting atomic.Int32 // reads in progress
}

// fetchBlock reads one block past the cache.
func (r *blockReader) fetchBlock(ctx context.Context, a wal.Addr, minIndex uint64) ([]byte, error) {
	res, err := r.read(ctx, []blockstore.ReadSpan{{VDisk: a.VDisk, Block: a.Block, Count: 1}}, minIndex)
	if err != nil {
		return nil, err
	}
	return res[0].Data, nil
}

// read is Store.Read, bounded in time.
func (r *blockReader) read(ctx context.Context, spans []blockstore.ReadSpan,
	minIndex uint64) ([]blockstore.ReadResult, error) {
	var res []blockstore.ReadResult
	err := r.ask(ctx, "reading blocks", func(ctx context.Context) (err error) {
		res, _, err = r.be.Store.Read(ctx, spans, minIndex)
		return err
	})
	if err != nil {
		return nil, err
	}
	return res, blockstore.CheckResults(spans, res)
}

// readBuffers is read into one buffer for each block, at most blockstore.ReadBlocksMax.
func (r *blockReader) readBuffers(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64, blocks [][]byte) error {
	return r.ask(ctx, "reading blocks", func(ctx context.Context) error {
		return r.be.Store.ReadInto(ctx, spans, minIndex, blocks)
	})
}

// readSlots is pool.Reader.Get, bounded in time.
func (r *blockReader) readSlots(ctx context.Context, reads []slot.Data, pattern pool.Pattern) error {
	if r.pool == nil {
		return errors.New(errors.KindIO, "inode %d has data in the pool, which this file server cannot reach", reads[0].Ino)
	}
	if len(reads) == 1 && r.pool.TryGet(reads[0]) {
		return nil
	}
	opt := pool.GetOptions{Pattern: pattern, OutageLimit: r.outageLimit}
	return r.ask(ctx, "reading from the pool", func(ctx context.Context) error { return r.pool.Get(ctx, reads, opt) })
}

// contentsSource connects package contents to a session.
type contentsSource struct{ ss *session }

func (s contentsSource) ReadInto(ctx context.Context, ino uint64, spans []wal.Span, blocks [][]byte) error {
	return s.ss.reader.readBuffers(ctx, spans, s.ss.nodes.minIndex(lockserver.LockID(ino)), blocks)
}

func (s contentsSource) Presence(ctx context.Context, ino uint64, span wal.Span) (bitmap []byte, err error) {
	err = s.ss.reader.ask(ctx, "asking which blocks are present", func(ctx context.Context) (err error) {
		bitmap, _, err = s.ss.be.Store.Presence(ctx, span, s.ss.nodes.minIndex(lockserver.LockID(ino)))
		return err
	})
	return bitmap, err
}

func (s contentsSource) SkipAbsent(ctx context.Context, ino uint64, from wal.Addr) (next uint64, err error) {
	err = s.ss.reader.ask(ctx, "asking for the next present block", func(ctx context.Context) (err error) {
		next, err = s.ss.be.Store.SkipAbsent(ctx, from.VDisk, from.Block, s.ss.nodes.minIndex(lockserver.LockID(ino)))
		return err
	})
	return next, err
}

// ReadSlots reports a freed slot as KindIO, because no slot is freed while a valid lock covers its pointer.
func (s contentsSource) ReadSlots(ctx context.Context, reads []slot.Data, pattern pool.Pattern) error {
	err := s.ss.reader.readSlots(ctx, reads, pattern)
	if !errors.Is(err, errors.KindStale) && !errors.Is(err, errors.KindCorrupt) {
		return err
	}
	if err := s.ss.answer(ctx, false); err != nil {
		return err
	}
	return errors.New(errors.KindIO, "%w of inode %d; run dfs fsck: %v", zeroed.ErrPoolLacksData, reads[0].Ino, err)
}

func (s contentsSource) Flush(ctx context.Context, ino uint64, gen wal.Gen) error {
	if gen > s.ss.queue.Durable() {
		s.ss.queue.Bypass(ino)
	}
	return s.ss.flush(ctx, gen)
}

func (s contentsSource) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return s.ss.boundTransfer(ctx, nil)
}

func (s contentsSource) Waited(ctx context.Context, err error, what string) error {
	return s.ss.waited(ctx, err, what)
}

func (s contentsSource) FailCheck(finding error) error { return s.ss.failCheck(finding) }
