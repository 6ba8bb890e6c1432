// Package filetest helps the tests of a file service and its clients.
package filetest

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/fileserver/snapview"
	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/client/fileconn"
	"dfs/tests/support/fstest"
)

// Dial returns a thin client with plain connections and no restrictions.
func Dial(ctx context.Context, addrs []string, wait time.Duration) (*filerpc.Remote, error) {
	return filerpc.Dial(ctx, addrs, wait, nil, fileconn.Unrestricted())
}

// Live is an fs.Server, or a wrapper of one.
type Live interface {
	fs.KernelFS
	fs.Sessions
}

// WithoutSnapshots returns the file server of a node whose cluster has no snapshot.
func WithoutSnapshots(live Live) filerpc.FileSystem { return withoutSnapshots{live} }

type withoutSnapshots struct{ Live }

func (withoutSnapshots) Snapshots(context.Context) ([]blockstore.Snapshot, error) { return nil, nil }

func (withoutSnapshots) At(v blockstore.View) fs.FileSystem {
	return snapview.NewPool(fstest.NewSnapshots(fstest.NewDisk(0)), snapview.Options{}).At(v)
}
