package logical

import (
	"context"
	"errors"
	"maps"
	"slices"
	"syscall"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/flow"
	"dfs/internal/fsimage"
	"dfs/wal"
)

// namedFilesMax bounds the files that NameSkipped names.
const namedFilesMax = 1000

// NameSkipped gives a notice for each file with a skipped span. That takes a walk of the view's directories.
func (s Store) NameSkipped(ctx context.Context, v blockstore.View, skipped []wal.Span, to flow.Reporter) {
	if len(skipped) == 0 {
		return
	}
	search := nameSearch{tree: s.Tree(v), unnamed: map[uint64]bool{}, to: to}
	for _, span := range skipped {
		if len(search.unnamed) == namedFilesMax && !search.unnamed[span.VDisk] {
			to.Noticef("more than %d files are damaged, and only so many are named", namedFilesMax)
			break
		}
		search.unnamed[span.VDisk] = true
	}
	root, err := search.tree.Root(ctx)
	if root != nil {
		err = search.walk(ctx, root, "")
	}
	if err != nil && !errors.Is(err, errAllNamed) {
		to.Noticef("not all damaged files could be named: %v", err)
	}
	for _, ino := range slices.Sorted(maps.Keys(search.unnamed)) {
		to.Noticef("inode %d is damaged in the cluster, and the backup lacks a part of it", ino)
	}
}

type nameSearch struct {
	tree    fsimage.Image
	unnamed map[uint64]bool
	to      flow.Reporter
}

// errAllNamed ends a walk early.
var errAllNamed = errors.New("all damaged files are named")

func (s nameSearch) walk(ctx context.Context, dir *layout.Inode, dirPath string) error {
	return s.tree.Each(ctx, dir, func(e layout.Entry) error {
		path := dirPath + "/" + e.Name
		if s.unnamed[e.Ino] {
			delete(s.unnamed, e.Ino)
			s.to.Noticef("%q is damaged in the cluster, and the backup lacks a part of it", path)
		}
		if len(s.unnamed) == 0 {
			return errAllNamed
		}
		if e.Type != syscall.S_IFDIR {
			return nil
		}
		inodes, err := s.tree.Children(ctx, dir, []layout.Entry{e})
		if err != nil {
			return err
		}
		return s.walk(ctx, inodes[0], path)
	})
}
