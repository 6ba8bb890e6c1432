package fileserver

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/blockrpc"
	"dfs/fileserver/snapview"
	"dfs/fs"
	"dfs/internal/net/cluster"
	"dfs/internal/net/history"
	"dfs/wal"
)

// viewCacheDivisor is the cache of all snapshots together, as a divisor of the live file system's cache.
const viewCacheDivisor = 4

// newViews returns the snapshots of a file server that has the options o.
func newViews(cl *cluster.Cluster, live *fs.Server, o fs.Options, seen *history.Tracker) (*snapview.Pool, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	reader, err := blockrpc.NewSnapshotReader(cl, blockrpc.ClientOptions{Log: o.Logger, Admitter: seen})
	if err != nil {
		return nil, err
	}
	budget := int64(o.CacheBlocks) * wal.BlockSize / viewCacheDivisor
	options := snapview.Options{Live: live, CacheBytes: budget, QuorumWait: o.QuorumWait, Slots: o.Pool, Failed: o.Failed,
		Logger: o.Logger}
	return snapview.NewPool(reader, options), nil
}

// Snapshots lists the cluster's snapshots, oldest first.
func (f *FileServer) Snapshots(ctx context.Context) ([]blockstore.Snapshot, error) {
	return f.views.Snapshots(ctx)
}

// At returns the read-only file system of a snapshot.
func (f *FileServer) At(v blockstore.View) fs.FileSystem { return f.views.At(v) }
