package backup

import (
	"context"

	"dfs/blockstore"
)

// eachChange calls f for every changed chunk after the given one.
func eachChange(ctx context.Context, r blockstore.SnapshotReader, from, to blockstore.View, after *blockstore.ChunkID,
	f func(blockstore.Change) error,
) error {
	for {
		var page []blockstore.Change
		if err := bounded(ctx, func(ctx context.Context) (err error) {
			page, after, err = r.Changes(ctx, from, to, after)
			return err
		}); err != nil {
			return err
		}
		for _, c := range page {
			if err := f(c); err != nil {
				return err
			}
		}
		if after == nil {
			return nil
		}
	}
}

// hasBit reads a bitmap, LSB first. Bits past its end are clear.
func hasBit(bitmap []byte, i uint64) bool {
	return i/8 < uint64(len(bitmap)) && bitmap[i/8]>>(i%8)&1 != 0
}

func countBits(bitmap []byte, first, count uint64) (set uint64) {
	for i := first; i < first+count; i++ {
		if hasBit(bitmap, i) {
			set++
		}
	}
	return set
}

func listSnapshots(ctx context.Context, r blockstore.SnapshotReader) (list []blockstore.Snapshot, err error) {
	err = bounded(ctx, func(ctx context.Context) (err error) {
		list, err = r.Snapshots(ctx)
		return err
	})
	return list, err
}
