package router

import (
	"context"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// depthMax is the greatest number of directories that CheckInside ascends.
const depthMax = 4096

// ErrOutside is the error for a node that was moved out of the router's directory.
var ErrOutside = errors.New(errors.KindStale, "the file has left the shared directory")

// CanLeave reports whether a rename could move a node out of the router's directory.
func (r *Router) CanLeave(node fs.Ino) bool {
	isLive := node <= innerMask
	return isLive && node != fs.RootIno && r.live.root != fs.RootIno
}

// CheckInside returns ErrOutside unless a directory is still below the router's. It makes one lookup for each level.
func (r *Router) CheckInside(ctx context.Context, c *fs.Caller, dir fs.Ino) error {
	for depth := 0; r.CanLeave(dir); depth++ {
		if r.live.swap(dir) == fs.RootIno || depth == depthMax {
			return ErrOutside
		}
		parent, err := r.Lookup(ctx, c, dir, "..")
		if err != nil {
			return err
		}
		dir = parent.Attr.Ino
	}
	return nil
}
