package mounting

import (
	"context"

	"dfs/fileserver/router"
	"dfs/fs"
	"dfs/fs/filerpc"
)

// ThinTree returns what a share of subdir shows, and the identity of this process.
func ThinTree(ctx context.Context, remote *filerpc.Remote, subdir string) (*router.Router, *fs.Caller, error) {
	owner := processCaller()
	options := router.Options{Subdir: subdir, Tree: router.DefaultTree, Owner: owner, SameDirectory: true}
	tree, err := router.New(ctx, thinClient{remote}, options)
	return tree, owner, err
}
