package remains

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
)

// Maps reads the maps of all files.
type Maps interface {
	Cluster
	// EachPage calls f with each map page that a view has, at minIndex or later, until f fails.
	EachPage(ctx context.Context, v blockstore.View, minIndex uint64, f func(filemap.PageAddr) error) error
}

var errFound = errors.New(errors.KindExist, "the view points to a wanted slot")

// SnapshotsWith returns the snapshots that point to one of the slots, or that may do so from a damaged map. It reads
// all maps, because no disk may be left to name a slot's owner.
func SnapshotsWith(ctx context.Context, maps Maps, slots map[slot.SegmentID]slot.Set,
	index uint64) (views []blockstore.View, _ error) {
	if len(slots) == 0 {
		return nil, nil
	}
	for _, v := range maps.Snapshots() {
		err := maps.EachPage(ctx, v, index, func(at filemap.PageAddr) error {
			page, err := maps.Page(ctx, v, at, index)
			if err != nil {
				return err
			}
			for e, err := range at.Entries(page) {
				if err != nil || e.Mask != 0 && slots[e.Segment].Has(e.Slot) {
					return errFound
				}
			}
			return nil
		})
		switch {
		case err == errFound, errors.Is(err, errors.KindCorrupt):
			views = append(views, v)
		case err != nil && !errors.Is(err, errors.KindStale): // a removed snapshot is stale
			return nil, err
		}
	}
	return views, nil
}
