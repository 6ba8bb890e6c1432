package restore

import (
	"context"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/space"
	"dfs/lockserver"
	"dfs/pool"
	"dfs/wal"
)

const (
	stepDataBlocks = 64      // fill one record of the log's target size
	reserveBlocks  = 1 << 16 // reserved at a time
	presenceBlocks = 1 << 18 // asked about at a time
)

// Target is a session with the cluster that a restore fills.
type Target struct {
	Store blockstore.Store
	Clerk lockserver.Clerk
	Log   wal.Log
	// Reader lists snapshots and the blocks of the live view.
	Reader blockstore.SnapshotReader
	// Pool is nil, or not enabled, if the cluster has no pool.
	Pool pool.Client
	// Quotas is nil for a store without a ledger of quotas.
	Quotas Quotas
	// OnRecall sets the function that serves the leader's recalls of grants.
	OnRecall func(endGrants func() error)
	// FenceOthers ends every other session of the cluster.
	FenceOthers func(context.Context) error
}

// step is an extent that fits one record.
type step struct {
	archive.Extent
	present uint64 // of its blocks, before the step
}

func stepsOf(extents []archive.Extent) (steps []step) {
	for _, e := range extents {
		size := e.Count
		if e.Kind == archive.Data {
			size = stepDataBlocks
		}
		for skip := uint64(0); skip < e.Count; skip += size {
			steps = append(steps, step{Extent: e.Slice(skip, min(size, e.Count-skip))})
		}
	}
	return steps
}

// loader writes steps to a Target, each with its exact change in used blocks.
type loader struct {
	Target
	op        wal.Op
	reserved  uint64     // blocks, at least
	used      uint64     // blocks that steps have made present
	capacity  uint64     // of the store in blocks, or 0 if unknown
	poolSpace space.Pool // before the restore
	marked    bool       // the cluster may have the mark of an unfinished restore
}

// countPresent fills in step.present. It may run beside writes of other blocks.
func (l *loader) countPresent(ctx context.Context, steps []step) ([]step, error) {
	for rest := steps; len(rest) > 0; {
		span, n := rest[0].Span, 1
		for n < len(rest) && rest[n].VDisk == span.VDisk && rest[n].Last().Block-span.Block < presenceBlocks {
			n++
		}
		span.Count = rest[n-1].Last().Block + 1 - span.Block
		var bitmap []byte
		if err := flow.Bounded(ctx, func(ctx context.Context) (err error) {
			bitmap, _, err = l.Store.Presence(ctx, span, l.Store.LastIndex())
			return err
		}); err != nil {
			return nil, err
		}
		for i := range n {
			rest[i].present = logical.CountBits(bitmap, rest[i].Block-span.Block, rest[i].Count)
		}
		rest = rest[n:]
	}
	return steps, nil
}

func (l *loader) write(ctx context.Context, s step) error {
	l.op.Reset()
	switch s.Kind {
	case archive.Trim:
		if s.present == 0 {
			return nil
		}
		l.op.Trim(s.Span)
		l.op.AllocDelta = -int64(s.present)
	case archive.Zero:
		l.op.Zero(s.Span)
		l.op.AllocDelta = int64(s.Count - s.present)
	case archive.Data:
		l.op.Write(s.First(), 0, s.Data)
		l.op.AllocDelta = int64(s.Count - s.present)
	}
	return l.commit(ctx)
}

// commit adds l.op to the log.
func (l *loader) commit(ctx context.Context) error {
	if err := l.admit(ctx); err != nil {
		return err
	}
	return l.commitAdmitted()
}

// admit waits until the store and the log have room for l.op.
func (l *loader) admit(ctx context.Context) error {
	if err := l.takeReserved(ctx, uint64(max(0, l.op.AllocDelta))); err != nil {
		return err
	}
	return flow.Bounded(ctx, func(ctx context.Context) error { return l.Log.Admit(ctx, l.op.Bytes()) })
}

func (l *loader) commitAdmitted() error {
	l.used += uint64(l.op.AllocDelta)
	_, err := l.Log.Commit(&l.op)
	return err
}

// takeReserved takes n blocks from the session's reservation, and extends the reservation first if needed.
func (l *loader) takeReserved(ctx context.Context, n uint64) error {
	if n <= l.reserved {
		l.reserved -= n
		return nil
	}
	return flow.Bounded(ctx, func(ctx context.Context) error {
		err := l.Store.Reserve(ctx, n+reserveBlocks)
		if err == nil {
			l.reserved += reserveBlocks
		}
		if !errors.Is(err, errors.KindNoSpace) {
			return err
		}
		// Pending trims free blocks, and a record that both frees and allocates leaves some reservation unused.
		if err := l.Log.Flush(ctx, 0); err != nil {
			return err
		}
		if err := l.Store.Unreserve(ctx, blockstore.ReserveBlocksMax); err != nil {
			return err
		}
		l.reserved = 0
		return l.reserveRest(ctx, n)
	})
}

// reserveRest reserves n blocks for the caller, and as many more as a nearly full store has.
func (l *loader) reserveRest(ctx context.Context, n uint64) error {
	for extra := uint64(reserveBlocks); ; extra /= 2 {
		err := l.Store.Reserve(ctx, n+extra)
		switch {
		case err == nil:
			l.reserved = extra
			return nil
		case !errors.Is(err, errors.KindNoSpace):
			return err
		case extra == 0:
			return errors.New(errors.KindNoSpace, "the cluster is too small for the backup: %w", err)
		}
	}
}

func (l *loader) flush(ctx context.Context) error {
	return flow.Bounded(ctx, func(ctx context.Context) error { return l.Log.Flush(ctx, 0) })
}

// skipInodes makes sure that the cluster gives out no inode number below next.
func (l *loader) skipInodes(ctx context.Context, next uint64) error {
	for n := uint64(1); ; {
		taken, err := flow.Fetch(ctx, func(ctx context.Context) (blockstore.InodeRange, error) {
			return l.Store.TakeInodes(ctx, n)
		})
		if err != nil {
			return err
		}
		l.Clerk.OwnInodes(taken)
		end := taken.First + taken.Count
		if end >= next {
			return nil
		}
		n = min(next-end, blockstore.TakeInodesMax)
	}
}
