package blockrpc

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/blockpb"
)

// caller sends calls to the leader or to any replica, and retries them.
type caller struct {
	cluster *cluster.Cluster
	opts    ClientOptions
	ctx     context.Context // ends all calls
	rd      readHistory
}

// viewReader is the blockstore.Reader of one view.
type viewReader struct {
	*caller
	view blockstore.View
}

var (
	_ blockstore.Reader         = viewReader{}
	_ blockstore.SnapshotReader = (*Client)(nil)
)

// NewSnapshotReader returns a reader of snapshots that needs no session. It starts nothing, and cl stays the caller's
// to close. Its At also accepts blockstore.Live.
func NewSnapshotReader(cl *cluster.Cluster, o ClientOptions) (blockstore.SnapshotReader, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	return &caller{cluster: cl, opts: o, ctx: context.Background()}, nil
}

// At implements blockstore.SnapshotReader.
func (c *caller) At(v blockstore.View) blockstore.Reader { return viewReader{c, v} }

// Snapshots implements blockstore.SnapshotReader.
func (c *caller) Snapshots(ctx context.Context) ([]blockstore.Snapshot, error) {
	var in *blockpb.SnapshotsResponse
	err := c.onLeader(ctx, "listing snapshots", func(ctx context.Context, cc *grpc.ClientConn) (err error) {
		in, err = blockpb.NewBlockStoreClient(cc).Snapshots(ctx, &blockpb.SnapshotsRequest{KnowsPool: true, KnowsParity: true})
		return err
	})
	if err != nil {
		return nil, err
	}
	var list []blockstore.Snapshot
	for _, s := range in.GetSnapshots() {
		list = append(list, blockstore.Snapshot{View: blockstore.View(s.View), Name: s.Name, Time: time.Unix(0, s.UnixNanos).UTC(),
			UsedBlocks: s.UsedBlocks, NextInode: s.NextInode, NextWriter: blockstore.WriterID(s.NextWriter)})
	}
	return list, nil
}

// Changes implements blockstore.SnapshotReader.
func (c *caller) Changes(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID) (
	page []blockstore.Change, next *blockstore.ChunkID, err error) {
	ask := func(ctx context.Context, cc *grpc.ClientConn, wait uint32) (*blockpb.ChangesResponse, error) {
		return blockpb.NewBlockStoreClient(cc).Changes(ctx,
			&blockpb.ChangesRequest{From: uint64(from), To: uint64(to), After: cursorOf(after), WaitMillis: wait,
				KnowsPool: true, KnowsParity: true})
	}
	in, err := askForChanges(ctx, c, to, ask)
	if err != nil {
		return nil, nil, err
	}
	for _, m := range in.Changes {
		change, err := changeOf(m)
		if err != nil {
			return nil, nil, err
		}
		page = append(page, change)
	}
	return page, chunkAt(in.Next), nil
}

// askForChanges asks a node that has the view. Only the leader surely has the live one.
func askForChanges[T any](ctx context.Context, c *caller, to blockstore.View, ask question[T]) (reply T, err error) {
	const what = "listing changed blocks"
	if to != blockstore.Live {
		return anyReplica(ctx, c, what, uint64(to), route{}, ask)
	}
	err = c.onLeader(ctx, what, func(ctx context.Context, cc *grpc.ClientConn) (err error) {
		reply, err = ask(ctx, cc, 0)
		return err
	})
	return reply, err
}

func changeOf(m *blockpb.ChunkChange) (blockstore.Change, error) {
	c := blockstore.Change{VDisk: m.Vdisk, Chunk: m.Chunk, Written: m.Written, Trimmed: m.Trimmed}
	if size := int(c.Span().Count / 8); len(m.Written) != size || len(m.Trimmed) != size {
		return c, errors.New(errors.KindCorrupt, "the changes of chunk %v have bitmaps of a wrong size", c.ChunkID)
	}
	return c, nil
}
