package salvage

import (
	"context"
	"strconv"

	"dfs/fs/layout"
)

// inodeSet has a bit for each inode, in words of 64.
type inodeSet map[uint64]uint64

func (s inodeSet) add(ino uint64)      { s[ino/64] |= 1 << (ino % 64) }
func (s inodeSet) has(ino uint64) bool { return s[ino/64]>>(ino%64)&1 != 0 }

// copyNameless copies the inodes that the walk has not reached, under their numbers. Directories keep what is below them.
func (w *treeWalk) copyNameless(ctx context.Context) error {
	copyIf := func(isDue func(*layout.Inode) bool) error {
		return w.view.EachInode(w.nextInode, func(ino uint64) error {
			if w.seen.has(ino) || ctx.Err() != nil {
				return ctx.Err()
			}
			in := w.inode(ctx, ino)
			if in == nil || in.Nlink == 0 || !isDue(in) {
				return nil
			}
			dir, err := w.dest.enterByInode()
			if err != nil {
				return err
			}
			w.tally.warnf("files and directories that have lost their names are in %s", byInodeName)
			at := place{dir, strconv.FormatUint(ino, 10)}
			if in.IsDir() {
				return w.copyDir(ctx, at, in, nil)
			}
			return w.copyFile(ctx, at, in, nil)
		})
	}
	isTopmostDir := func(in *layout.Inode) bool {
		return in.IsDir() && (w.seen.has(in.Parent) || w.inode(ctx, in.Parent) == nil)
	}
	for _, isDue := range []func(*layout.Inode) bool{isTopmostDir, (*layout.Inode).IsDir, isAny} {
		if err := copyIf(isDue); err != nil {
			return err
		}
	}
	return nil
}

func isAny(*layout.Inode) bool { return true }

// inode returns nil for one that is free or damaged.
func (w *treeWalk) inode(ctx context.Context, ino uint64) *layout.Inode {
	in, _ := w.view.Inode(ctx, ino)
	return in
}
