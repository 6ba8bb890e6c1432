package filerpc

import (
	"context"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// snapshotSource is the snapshots of the served file system. No field is nil.
type snapshotSource struct {
	list func(context.Context) ([]blockstore.Snapshot, error)
	at   func(blockstore.View) (fs.FileSystem, error)
}

// adaptSnapshots returns the snapshots of f, or none if f is no snapshotter.
func adaptSnapshots(f FileSystem) snapshotSource {
	if s, ok := f.(snapshotter); ok {
		return snapshotSource{s.Snapshots, func(v blockstore.View) (fs.FileSystem, error) { return s.At(v), nil }}
	}
	return snapshotSource{
		list: func(context.Context) ([]blockstore.Snapshot, error) { return nil, nil },
		at: func(v blockstore.View) (fs.FileSystem, error) {
			return nil, errors.New(errors.KindStale, "there is no snapshot at index %d", v)
		},
	}
}

// snapshotsOf adapts the released Holdable interface.
func snapshotsOf(replica Holdable) snapshotHolder {
	if r, ok := replica.(snapshotHolder); ok {
		return r
	}
	return noSnapshots{}
}

// noSnapshots refuses the wait with which each check of a snapshot begins.
type noSnapshots struct{ blockstore.SnapshotReplica }

func (noSnapshots) WaitApplied(context.Context, uint64) error {
	return errors.New(errors.KindNotSupported, "this node does not serve snapshots")
}

// quotaReporter reports space within the quotas around an inode.
type quotaReporter interface {
	StatFSAt(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.StatFS, error)
}

// statFSAt adapts the released FileSystem interface.
func statFSAt(ctx context.Context, f FileSystem, c *fs.Caller, ino fs.Ino) (fs.StatFS, error) {
	if q, ok := f.(quotaReporter); ok {
		return q.StatFSAt(ctx, c, ino)
	}
	return f.StatFS(ctx)
}

type endingSetter interface{ SetEnding(fs.Handle, feed.Ending) }

var _ endingSetter = (*fs.Server)(nil)

// markAbandoned precedes the release of a handle that its client has not closed.
func markAbandoned(f FileSystem, h fs.Handle) {
	if e, ok := f.(endingSetter); ok {
		e.SetEnding(h, feed.Abandoned)
	}
}
