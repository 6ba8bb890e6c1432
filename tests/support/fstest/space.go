package fstest

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// Reserve reserves blocks.
func (s *Store) Reserve(ctx context.Context, n uint64) error {
	if err := s.isDead(); err != nil {
		return err
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	total := uint64(s.d.used) + n
	for _, w := range s.d.writers {
		total += uint64(w.reserved)
	}
	if total > s.d.capacity {
		return errors.New(errors.KindNoSpace, "fstest: full")
	}
	s.reserved += int64(n)
	return nil
}

// ReserveBeyond reserves blocks, be the device full or not.
func (s *Store) ReserveBeyond(ctx context.Context, n uint64) error {
	if err := s.isDead(); err != nil {
		return err
	}
	if n == 0 || n > blockstore.ReserveBeyondMax {
		return errors.New(errors.KindInvalid, "fstest: %d blocks beyond the capacity", n)
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.reserved += int64(n)
	return nil
}

// Unreserve gives reserved blocks back.
func (s *Store) Unreserve(ctx context.Context, n uint64) error {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.reserved -= min(s.reserved, int64(n))
	return nil
}

// Space tells capacity and use.
func (s *Store) Space(ctx context.Context) (blockstore.Space, error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	sp := blockstore.Space{CapacityBlocks: s.d.capacity, UsedBlocks: uint64(s.d.used)}
	for _, w := range s.d.writers {
		sp.ReservedBlocks += uint64(w.reserved)
	}
	return sp, nil
}

// Headroom is unlimited, because the snapshots of a Disk take no space.
func (s *Store) Headroom() blockstore.Headroom { return blockstore.Unlimited }

// SettleHeadroom has nothing to measure.
func (s *Store) SettleHeadroom(context.Context) error { return s.isDead() }
