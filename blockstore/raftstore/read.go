package raftstore

import (
	"context"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const presenceBlocksMax = 1 << 20

// reader serves reads of the local replica, each at one applied index.
type reader struct {
	view     *clusterView
	applier  *applier.Applier
	dev      blockstore.Device
	blocks   blockstore.ViewReader // one view of dev
	repairer *replsync.Repairer
	wait     time.Duration   // Limits.ReadWait
	snapshot blockstore.View // that blocks reads

	readBytes *atomic.Uint64
}

// waitReadable waits, at most Limits.ReadWait, until this replica may be read at index. KindNotReached.
func (r *reader) waitReadable(ctx context.Context, index uint64) error {
	p, index := &r.applier.Progress, max(index, uint64(r.snapshot))
	// Without Raft there are no members, hence nobody to repair a damaged block from.
	ready := func() bool { return r.applier.Applied() >= index && p.Settled() && r.view.raft() != nil }
	if ready() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.wait)
	defer cancel()
	if err := p.Wait(ctx, ready); err != nil {
		if r.applier.Copying() {
			return errors.New(errors.KindNotReached, "node %s is copying from another replica; read elsewhere", r.view.id)
		}
		if r.view.raft() == nil {
			return errors.New(errors.KindNotReached, "node %s is starting; read elsewhere", r.view.id)
		}
		return errors.New(errors.KindNotReached, "node %s has applied index %d, not yet what may be read at %d; read from the leader", r.view.id, r.applier.Applied(), index)
	}
	return nil
}

// ReadLocal is blockstore.Replica's.
func (r *reader) ReadLocal(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64) ([]blockstore.ReadResult, uint64, error) {
	if _, err := countBlocks(spans); err != nil {
		return nil, 0, err
	}
	out := make([]blockstore.ReadResult, len(spans))
	for i, s := range spans {
		out[i] = blockstore.ReadResult{Data: make([]byte, s.Count*wal.BlockSize), Present: make([]byte, (s.Count+7)/8)}
	}
	index, err := r.ReadLocalInto(ctx, spans, minIndex, out)
	if err != nil {
		return nil, 0, err
	}
	return out, index, nil
}

// ReadLocalInto is blockstore.Replica's.
func (r *reader) ReadLocalInto(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64, results []blockstore.ReadResult) (uint64, error) {
	total, err := countBlocks(spans)
	if err != nil {
		return 0, err
	}
	if len(results) != len(spans) {
		return 0, errors.New(errors.KindInvalid, "cannot read %d spans into %d results", len(spans), len(results))
	}
	if err := r.waitReadable(ctx, minIndex); err != nil {
		return 0, err
	}
	r.readBytes.Add(total * wal.BlockSize)
	if r.snapshot == blockstore.Live && len(spans) > 1 { // the disk works on all spans at once
		for _, s := range spans {
			r.dev.Prefetch(s)
		}
	}
	return r.steady(ctx, spans, func() ([]blockstore.BadBlock, error) {
		var bad []blockstore.BadBlock
		for i, s := range spans {
			b, err := r.blocks.Read(s, results[i].Data, results[i].Present)
			if err != nil {
				return nil, err
			}
			bad = append(bad, b...)
		}
		return bad, nil
	})
}

// countBlocks checks the spans of a read and returns the number of their blocks.
func countBlocks(spans []blockstore.ReadSpan) (total uint64, err error) {
	for _, s := range spans {
		if s.Count == 0 || s.Count > blockstore.ReadBlocksMax || s.Block+s.Count < s.Block {
			return 0, errors.New(errors.KindInvalid, "cannot read %d blocks from block %d on", s.Count, s.Block)
		}
		total += s.Count
	}
	if total == 0 || total > blockstore.ReadBlocksMax {
		return 0, errors.New(errors.KindInvalid, "one read may ask for 1 to %d blocks, not %d", blockstore.ReadBlocksMax, total)
	}
	return total, nil
}

// PresenceLocal is blockstore.Replica's.
func (r *reader) PresenceLocal(ctx context.Context, span blockstore.ReadSpan, minIndex uint64) ([]byte, uint64, error) {
	if span.Count == 0 || span.Count > presenceBlocksMax || span.Block+span.Count < span.Block {
		return nil, 0, errors.New(errors.KindInvalid, "cannot tell the presence of %d blocks from block %d on; at most %d", span.Count, span.Block, presenceBlocksMax)
	}
	if err := r.waitReadable(ctx, minIndex); err != nil {
		return nil, 0, err
	}
	present := make([]byte, (span.Count+7)/8)
	index, err := r.steady(ctx, []wal.Span{span}, func() ([]blockstore.BadBlock, error) {
		return nil, r.blocks.Presence(span, present)
	})
	if err != nil {
		return nil, 0, err
	}
	return present, index, nil
}

// SkipAbsentLocal is blockstore.Replica's.
func (r *reader) SkipAbsentLocal(ctx context.Context, vdisk, block, minIndex uint64) (next, index uint64, err error) {
	if err := r.waitReadable(ctx, minIndex); err != nil {
		return 0, 0, err
	}
	index, err = r.steady(ctx, []wal.Span{{VDisk: vdisk, Block: block, Count: 1}}, func() (_ []blockstore.BadBlock, err error) {
		next, err = r.blocks.SkipAbsent(vdisk, block)
		return nil, err
	})
	return next, index, err
}

// steady runs read until no record touched the spans meanwhile and no block was bad, repairing bad ones,
// and returns the index that the result is of.
func (r *reader) steady(ctx context.Context, spans []wal.Span, read func() ([]blockstore.BadBlock, error)) (uint64, error) {
	a := r.applier
	for try, repairs := 0, 0; ; try++ {
		var bad []blockstore.BadBlock
		var err error
		index, disturbed := a.Read(spans, try >= replsync.Retries, func() { bad, err = read() })
		switch {
		case a.Copying():
			return 0, errors.New(errors.KindNotReached, "node %s is copying from another replica; read elsewhere", r.view.id)
		case errors.Is(err, errors.KindStale):
			return 0, err
		case err != nil:
			return 0, errors.New(errors.KindOf(err), "node %s cannot read its device: %w", r.view.id, err)
		case len(bad) > 0:
			if repairs++; repairs > replsync.Retries {
				return 0, errors.New(errors.KindCorrupt, "block %d of vdisk %d stays damaged on node %s", bad[0].Block, bad[0].VDisk, r.view.id)
			}
			if err := r.repairer.RepairAll(ctx, bad); err != nil {
				return 0, err
			}
		case !disturbed || r.snapshot != blockstore.Live && a.Progress.Settled(): // no record changes a snapshot
			return index, nil
		}
		if err := ctx.Err(); err != nil {
			return 0, err
		}
	}
}

// View is blockstore.Proposer's.
func (r *reader) View(f func(s *blockstore.State, applied uint64)) { r.applier.View(f) }

// Applied is the index up to which this replica has applied the log.
func (r *reader) Applied() uint64 { return r.applier.Applied() }

// WaitApplied is blockstore.Proposer's.
func (r *reader) WaitApplied(ctx context.Context, index uint64) error {
	p := &r.applier.Progress
	err := p.Wait(ctx, func() bool { return r.applier.Applied() >= index })
	if err != nil {
		return errors.New(errors.KindNotReached, "this replica has applied index %d, not yet %d: %w", r.applier.Applied(), index, err)
	}
	return nil
}
