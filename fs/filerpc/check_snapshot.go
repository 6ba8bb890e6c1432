package filerpc

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/pool/poolrpc"
	"dfs/wal"
)

// snapshotWait is how long a replica that is behind may take to reach the snapshot.
const snapshotWait = time.Minute

// checkSnapshot checks a snapshot while the replica goes on applying.
func (c *Checker) checkSnapshot(ctx context.Context, view blockstore.View, o fsck.Options) (*fsck.Report, error) {
	waiting, cancel := context.WithTimeout(ctx, snapshotWait)
	defer cancel()
	if err := c.replica.WaitApplied(waiting, uint64(view)); err != nil {
		return nil, err
	}
	var snapshots []blockstore.Snapshot
	c.replica.View(func(s *blockstore.State, applied uint64) {
		snapshots, o.Pool = s.Snapshots(), poolOptions(s, uint64(view), applied)
		o.Quotas = s.Quotas().Marked(uint64(view))
	})
	i := slices.IndexFunc(snapshots, func(s blockstore.Snapshot) bool { return s.View == view })
	if i < 0 {
		return nil, errors.New(errors.KindStale, "the snapshot was removed before it could be checked")
	}
	o.UsedBlocks = &snapshots[i].UsedBlocks
	if c.peers != nil {
		disks := poolrpc.Dial(c.peers, poolrpc.Options{})
		defer disks.Close()
		o.Pool.Disks = disks
	}
	return fsck.Check(ctx, &snapshotBlocks{replica: c.replica, local: c.replica.LocalAt(view), view: view}, o)
}

// snapshotBlocks is the fsck.Reader of a snapshot. Like any read, it repairs a damaged block from another replica.
type snapshotBlocks struct {
	replica blockstore.SnapshotReplica
	local   blockstore.LocalReader
	view    blockstore.View

	// The replica lists far more chunks at a time than fsck asks for.
	last    blockstore.ChunkID     // that Chunks has returned
	surplus []blockstore.ChunkInfo // the listed chunks after last
}

func (b *snapshotBlocks) Chunks(ctx context.Context, after *blockstore.ChunkID, limit int) ([]blockstore.ChunkInfo, error) {
	chunks := b.surplus
	if continues := after != nil && *after == b.last && len(chunks) > 0; !continues {
		var err error
		if chunks, err = b.list(ctx, after); err != nil {
			return nil, err
		}
	}
	n := min(limit, len(chunks))
	if n > 0 {
		b.last, b.surplus = chunks[n-1].ChunkID, chunks[n:]
	}
	return chunks[:n:n], nil
}

// list returns the chunks with present blocks of the next page that has any.
func (b *snapshotBlocks) list(ctx context.Context, after *blockstore.ChunkID) (chunks []blockstore.ChunkInfo, err error) {
	for {
		var page []blockstore.Change
		if page, after, err = b.replica.ChangesLocal(ctx, 0, b.view, after); err != nil {
			return nil, err
		}
		for _, c := range page {
			if slices.ContainsFunc(c.Written, func(bits byte) bool { return bits != 0 }) {
				chunks = append(chunks, blockstore.ChunkInfo{ChunkID: c.ChunkID})
			}
		}
		if len(chunks) > 0 || after == nil {
			return chunks, nil
		}
	}
}

func (b *snapshotBlocks) Presence(ctx context.Context, span wal.Span) ([]byte, error) {
	present, _, err := b.local.PresenceLocal(ctx, span, uint64(b.view))
	return present, err
}

func (b *snapshotBlocks) Read(ctx context.Context, span wal.Span) (data, present []byte, err error) {
	results, _, err := b.local.ReadLocal(ctx, []wal.Span{span}, uint64(b.view))
	if err != nil {
		return nil, nil, err
	}
	return results[0].Data, results[0].Present, nil
}
