package router

import (
	"context"

	"dfs/blockstore"
	"dfs/fs"
)

// Views is the part of a Source that serves snapshots.
type Views interface {
	Snapshots(ctx context.Context) ([]blockstore.Snapshot, error)
	At(v blockstore.View) fs.FileSystem
}

// OnlySnapshots returns a read-only file system whose root is the directory of snapshots.
func OnlySnapshots(views Views) fs.FileSystem {
	r := &Router{}
	r.snapshots.init(views, Options{Owner: &fs.Caller{Check: true}})
	r.tree = branch{files: newTree(&r.snapshots, nil), number: treeBranch, root: fs.RootIno}
	r.live = branch{files: r.tree.files, root: snapshotsNode, parent: fs.RootIno}
	r.top = r.live                    // with the number of the live branch, so that an fsync of the root needs no source
	return struct{ fs.FileSystem }{r} // hides the methods that need a live file system
}
