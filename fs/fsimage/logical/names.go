package logical

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// namedFilesMax bounds the files that NameSkipped names.
const namedFilesMax = 1000

// NameSkipped gives a notice for each file with a skipped span. That takes a walk of the view's directories.
func (s Store) NameSkipped(ctx context.Context, v blockstore.View, skipped []wal.Span, to flow.Reporter) {
	if len(skipped) == 0 {
		return
	}
	unnamed := map[uint64]bool{}
	for _, span := range skipped {
		if len(unnamed) == namedFilesMax && !unnamed[span.VDisk] {
			to.Noticef("more than %d files are damaged, and only so many are named", namedFilesMax)
			break
		}
		unnamed[span.VDisk] = true
	}
	name := func(path string) { to.Noticef("%q is damaged in the cluster, and the backup lacks a part of it", path) }
	var damage error // the first
	err := s.Image(v).PathsOf(ctx, unnamed, name, func(_ string, err error) { damage = cmp.Or(damage, err) })
	if err = cmp.Or(err, damage); err != nil && len(unnamed) > 0 {
		to.Noticef("not all damaged files could be named: %v", err)
	}
	for _, ino := range slices.Sorted(maps.Keys(unnamed)) {
		to.Noticef("inode %d is damaged in the cluster, and the backup lacks a part of it", ino)
	}
}
