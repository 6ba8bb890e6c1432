package router

import (
	"context"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/vocab/feed"
)

// Views is the part of a Source that serves snapshots.
type Views interface {
	Snapshots(ctx context.Context) ([]blockstore.Snapshot, error)
	At(v blockstore.View) fs.FileSystem
}

// OnlySnapshots returns a read-only file system whose root is the directory of snapshots.
func OnlySnapshots(views Views) fs.KernelFS {
	r := &Router{}
	r.snapshots.init(views, Options{Owner: &fs.Caller{Check: true}})
	r.tree = branch{files: newTree(&r.snapshots, nil), number: treeBranch, root: fs.RootIno}
	r.live = branch{files: r.tree.files, root: snapshotsNode, parent: fs.RootIno}
	r.top = r.live // with the number of the live branch, so that an fsync of the root needs no source
	return withoutSource{r}
}

// withoutSource replaces the calls that a Router passes on to its live file system.
type withoutSource struct{ fs.FileSystem }

func (withoutSource) HoldNames(context.Context, fs.Ino, fs.Ino) (func(), error) { return nil, nil }
func (withoutSource) VoidKernel()                                               {}
func (withoutSource) Shrunk(fs.Ino) bool                                        { return true }
func (withoutSource) Given(context.Context, fs.Ino) error                       { return nil }
func (withoutSource) SetEnding(fs.Handle, feed.Ending)                          {}
func (withoutSource) SyncMount(context.Context) error                           { return nil }

func (w withoutSource) StatFSAt(ctx context.Context, _ *fs.Caller, _ fs.Ino) (fs.StatFS, error) {
	return w.StatFS(ctx)
}
