package mounting

import (
	"context"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/fileserver/router"
)

// ThinTree returns what a thin mount of subdir would show, and the identity of this process.
func ThinTree(ctx context.Context, remote *filerpc.Remote, subdir string) (*router.Router, *fs.Caller, error) {
	owner := processCaller()
	tree, err := router.New(ctx, thinClient{remote}, router.Options{Subdir: subdir, Tree: router.DefaultTree, Owner: owner})
	return tree, owner, err
}
