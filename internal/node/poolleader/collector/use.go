package collector

import (
	"context"
	"slices"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
)

// Views reads one member's replica. It is safe for concurrent use.
type Views interface {
	// Page reads a map page, at minIndex or later. An absent page is all zeros.
	Page(ctx context.Context, v blockstore.View, at filemap.PageAddr, minIndex uint64) ([]byte, error)
	// Snapshots lists the snapshots, oldest first. The list is as new as each page that was read before.
	Snapshots() []blockstore.View
}

// FindUse reports whether a view points to one of the slots. It reads in the collector's order.
func FindUse(ctx context.Context, views Views, infos []slot.Info, index uint64) (bool, error) {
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
