package raftstore

import (
	"context"

	"dfs/blockstore"
)

// changesPage is the number of chunks that one page of changes covers. It is large because each page copies the chunk
// map's uncommitted entries. A reply stays below 2 MiB.
const changesPage = 16384

// LocalAt is blockstore.SnapshotReplica's.
func (n *Node) LocalAt(v blockstore.View) blockstore.LocalReader { return n.readerAt(v) }

func (n *Node) readerAt(v blockstore.View) *reader {
	r := *n.reader
	r.snapshot, r.blocks = v, n.device.At(v)
	return &r
}

// ChangesLocal is blockstore.SnapshotReplica's.
func (n *Node) ChangesLocal(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID) (
	page []blockstore.Change, next *blockstore.ChunkID, err error) {
	r := n.readerAt(max(from, to))
	if err := r.waitReadable(ctx, 0); err != nil {
		return nil, nil, err
	}
	_, err = r.steady(ctx, nil, func() (_ []blockstore.BadBlock, err error) {
		page, next, err = n.device.Changes(from, to, after, changesPage)
		return nil, err
	})
	return page, next, err
}

// Diff is ChangesLocal for many pairs of views.
func (n *Node) Diff(ctx context.Context, q blockstore.DiffQuery) (page blockstore.DiffPage, err error) {
	newest, _ := q.Newest()
	r := n.readerAt(newest)
	if err := r.waitReadable(ctx, 0); err != nil {
		return page, err
	}
	_, err = r.steady(ctx, nil, func() (_ []blockstore.BadBlock, err error) {
		page, err = n.device.Diff(q, changesPage)
		return nil, err
	})
	return page, err
}
