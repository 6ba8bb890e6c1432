package collector

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
)

// Views reads one member's replica. It is safe for concurrent use.
type Views interface {
	// Page reads a map page, at minIndex or later. An absent page is all zeros.
	Page(ctx context.Context, v blockstore.View, at filemap.PageAddr, minIndex uint64) ([]byte, error)
	// Snapshots lists the snapshots, oldest first. The list is as new as each page that was read before.
	Snapshots() []blockstore.View
	// RevivedAfter reports whether a slot of a segment was revived after a log index. It is as new as Snapshots.
	RevivedAfter(segment slot.SegmentID, index uint64) bool
}

// FindUse reports whether a view points to one of some slots of a segment. It reads in the collector's order. If a
// revival after index may explain the pointer, it fails with KindAgain, so that nobody blames the collector.
func FindUse(ctx context.Context, views Views, infos []slot.Info, index uint64) (bool, error) {
	used, err := findPointer(ctx, views, infos, index)
	if used && views.RevivedAfter(infos[0].Segment, index) {
		return false, errors.New(errors.KindAgain, "a slot of segment %v was revived meanwhile", infos[0].Segment)
	}
	return used, err
}

func findPointer(ctx context.Context, views Views, infos []slot.Info, index uint64) (bool, error) {
	find := func(v blockstore.View) (bool, error) {
		used, unused := split(ctx, views, v, infos, index)
		if len(used) == 0 && len(unused) < len(infos) {
			return false, errors.New(errors.KindAgain, "some pointers are unreadable")
		}
		return len(used) > 0, nil
	}
	if used, err := find(blockstore.Live); used || err != nil {
		return used, err
	}
	for _, v := range views.Snapshots() {
		used, err := find(v)
		if used {
			return true, nil
		}
		if err != nil && slices.Contains(views.Snapshots(), v) { // otherwise it was removed meanwhile
			return false, err
		}
	}
	return false, nil
}
