package blockrpc

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/blockpb"
)

// readerAt waits for minIndex as waitApplied does, and returns this node's reader of a view.
func (b *blockServer) readerAt(ctx context.Context, view, minIndex uint64, waitMillis uint32) (blockstore.LocalReader, error) {
	if err := b.waitApplied(ctx, max(view, minIndex), waitMillis); err != nil {
		return nil, err
	}
	if blockstore.View(view) == blockstore.Live {
		return b.s.opts.Replica, nil
	}
	return b.s.opts.Replica.LocalAt(blockstore.View(view)), nil
}

// proveLeadership returns once this node's state includes every command that was acknowledged before the call.
func (b *blockServer) proveLeadership(ctx context.Context) error {
	if err := b.s.mustLead(); err != nil {
		return err
	}
	return b.s.withLeader(b.s.opts.Replica.ProveLeadership(ctx))
}

// checkKnowsPool refuses a caller that would take pooled blocks for holes, or cannot read shards. An older dfs backup
// lists the snapshots before it changes anything. It would retry an error of most other kinds.
func (b *blockServer) checkKnowsPool(knows, knowsParity bool) (err error) {
	b.s.opts.Replica.View(func(st *blockstore.State, _ uint64) {
		if !knows && st.Pool().Copies > 0 {
			err = errors.New(errors.KindInvalid, "this dfs is too old for the cluster's pool, and would miss "+
				"the contents of large files; upgrade dfs on this machine, and run the command again")
		} else if !knowsParity && st.Features().Has(blockstore.FeatureParity) {
			err = errors.New(errors.KindInvalid, "this dfs is too old for the parity of the cluster's pool; "+
				"upgrade dfs on this machine, and run the command again")
		}
	})
	return err
}

// Snapshots lists the snapshots.
func (b *blockServer) Snapshots(ctx context.Context, in *blockpb.SnapshotsRequest) (*blockpb.SnapshotsResponse, error) {
	if err := b.proveLeadership(ctx); err != nil {
		return nil, err
	}
	if err := b.checkKnowsPool(in.KnowsPool, in.KnowsParity); err != nil {
		return nil, err
	}
	out := &blockpb.SnapshotsResponse{}
	b.s.opts.Replica.View(func(st *blockstore.State, _ uint64) {
		for _, s := range st.Snapshots() {
			out.Snapshots = append(out.Snapshots, &blockpb.StoredSnapshot{View: uint64(s.View), Name: s.Name,
				UnixNanos: s.Time.UnixNano(), UsedBlocks: s.UsedBlocks, NextInode: s.NextInode, NextWriter: uint64(s.NextWriter)})
		}
	})
	return out, nil
}

// Changes returns one page of changes from this node's device.
func (b *blockServer) Changes(ctx context.Context, in *blockpb.ChangesRequest) (*blockpb.ChangesResponse, error) {
	from, to := blockstore.View(in.From), blockstore.View(in.To)
	var err error
	switch {
	case to == blockstore.Live:
		err = b.proveLeadership(ctx)
	case from >= to:
		err = errors.New(errors.KindInvalid, "changes lead from an older snapshot to a newer one, not from %d to %d", from, to)
	default:
		err = b.waitApplied(ctx, in.To, in.WaitMillis)
	}
	if err != nil {
		return nil, err
	}
	if err := b.checkKnowsPool(in.KnowsPool, in.KnowsParity); err != nil {
		return nil, err
	}
	page, next, err := b.s.opts.Replica.ChangesLocal(ctx, from, to, chunkAt(in.After))
	if err != nil {
		return nil, err
	}
	out := &blockpb.ChangesResponse{Next: cursorOf(next), Changes: make([]*blockpb.ChunkChange, len(page))}
	for i, c := range page {
		out.Changes[i] = changeToWire(c)
	}
	return out, nil
}

func changeToWire(c blockstore.Change) *blockpb.ChunkChange {
	return &blockpb.ChunkChange{Vdisk: c.VDisk, Chunk: c.Chunk, Written: c.Written, Trimmed: c.Trimmed}
}

func chunkAt(c *blockpb.ChunkCursor) *blockstore.ChunkID {
	if c == nil {
		return nil
	}
	return &blockstore.ChunkID{VDisk: c.Vdisk, Chunk: c.Chunk}
}

func cursorOf(id *blockstore.ChunkID) *blockpb.ChunkCursor {
	if id == nil {
		return nil
	}
	return &blockpb.ChunkCursor{Vdisk: id.VDisk, Chunk: id.Chunk}
}
