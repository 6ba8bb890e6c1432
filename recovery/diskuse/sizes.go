package diskuse

import (
	"context"
	"slices"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// SnapshotSizes adds the pool's part to the sizes of snapshots. It counts each snapshot once, from the maps that have
// changed since the one before. It is not safe for concurrent use.
type SnapshotSizes struct {
	Connect func(context.Context) (_ logical.Store, disconnect func(), _ error)
	known   map[uint64]snapshotSize // by log index
}

type snapshotSize struct {
	beyondStore uint64 // the sum of logical.Page.BeyondStore
	usedBlocks  uint64 // 0 if the listing's figure stands
}

// countTries bounds how often a count goes on after the removal of a snapshot. The next listing counts the rest.
const countTries = 3

// Complete corrects UsedBytes in a listing.
func (s *SnapshotSizes) Complete(ctx context.Context, list []admin.Snapshot) error {
	if slices.ContainsFunc(list, func(e admin.Snapshot) bool { _, ok := s.known[e.Index]; return !ok }) {
		if err := s.count(ctx); err != nil {
			return err
		}
	}
	for i := range list {
		if blocks := s.known[list[i].Index].usedBlocks; blocks > 0 {
			list[i].UsedBytes = blocks * wal.BlockSize
		}
	}
	return nil
}

func (s *SnapshotSizes) count(ctx context.Context) error {
	store, disconnect, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	defer disconnect()
	for range countTries {
		if err := s.countUnknown(ctx, store); !errors.Is(err, errors.KindStale) {
			return err
		}
	}
	return nil
}

// countUnknown walks the chunk map once. After an error, the snapshots that it has counted stay known.
func (s *SnapshotSizes) countUnknown(ctx context.Context, store logical.Store) error {
	snapshots, err := store.Snapshots(ctx)
	if err != nil {
		return err
	}
	current := map[uint64]snapshotSize{}
	var unknown []blockstore.Snapshot
	var terms []interval
	var earlier blockstore.View
	for _, snapshot := range snapshots {
		if size, ok := s.known[uint64(snapshot.View)]; ok || store.Pool == nil {
			current[uint64(snapshot.View)] = size
		} else {
			unknown = append(unknown, snapshot)
			terms = append(terms, interval{from: earlier, to: snapshot.View})
		}
		earlier = snapshot.View
	}
	s.known = current
	mapPages, err := listChanges(ctx, store, terms, nil, func(blockstore.IntervalChange) {})
	for i := 0; i < len(terms) && err == nil; i++ {
		err = s.add(ctx, store, terms[i].from, unknown[i], mapPages[i])
	}
	return err
}

// add counts a snapshot from the pages that have changed since a known one, or since the empty store.
func (s *SnapshotSizes) add(ctx context.Context, store logical.Store, from blockstore.View, snapshot blockstore.Snapshot,
	mapPages []wal.Addr,
) error {
	size := snapshotSize{beyondStore: s.known[uint64(from)].beyondStore}
	if err := store.PageVersions(ctx, from, snapshot.View, mapPages, func(old, now *logical.Page) error {
		size.beyondStore += now.BeyondStore() - old.BeyondStore()
		return nil
	}); err != nil {
		return err
	}
	if whyNot, err := withoutPool(store).Formatted(ctx, snapshot.View); err != nil {
		return err
	} else if whyNot == nil {
		size.usedBlocks = snapshot.UsedBlocks + size.beyondStore
	}
	s.known[uint64(snapshot.View)] = size
	return nil
}
