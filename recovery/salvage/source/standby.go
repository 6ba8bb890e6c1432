package source

import (
	"context"
	stderrors "errors"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/newest"
	"dfs/blockstore/standbydir"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// takeNewest replaces the open Store by a newer standby. A standby that was named as the store stays.
func (s *Source) takeNewest(ctx context.Context) error {
	if err := s.refuseForeignDisks(s.opt.Store); err != nil {
		return err
	}
	if !s.opt.KeepsStore && !exists(s.opt.Store, standbydir.Mark) {
		if err := s.takeStandby(ctx); err != nil {
			return err
		}
	}
	s.warnOfAbsentDisks()
	if s.Standby == "" {
		s.warnOfNewerDisk()
		return nil
	}
	s.opt.Warnf("the store %s is older than a standby, which takes its place; --accept-old-store reads the store", s.opt.Store)
	return nil
}

// takeStandby makes the newest standby that opens the Store, unless that is newer. It fails only if ctx ends: the disks
// are useful without one.
func (s *Source) takeStandby(ctx context.Context) error {
	best := &Source{Store: s.Store}
	var minimums []newest.Minimum
	for _, d := range s.Pool.disks {
		minimum, err := newest.ReadMinimum(d.data)
		if err != nil {
			s.opt.Warnf("%v", err)
		}
		minimums = append(minimums, minimum)
		found, _ := standbydir.List(d.data) // OpenOffline has just listed that directory
		for _, path := range found.Whole {
			other := &Source{opt: s.opt, Pool: s.Pool, Standby: path}
			if err := other.openStandby(ctx); ctx.Err() != nil {
				return stderrors.Join(ctx.Err(), other.Close(), best.Close())
			} else if err != nil {
				s.opt.Warnf("the standby %s is left out: %v", path, err)
			} else if best.Store == nil || other.Store.isNewerThan(best.Store) {
				best, other = other, best
			}
			_ = other.Close() // it was only read, and its scratch file takes room from DEST
		}
	}
	s.Store, s.Standby = best.Store, best.Standby
	s.closeLater(best)
	if s.Standby == "" {
		return nil
	}
	if _, isOutdated := newest.Choose([]newest.Version{s.Store.version()}, minimums); isOutdated {
		s.opt.Warnf("the standby %s had stopped, so it lacks the later changes, and later small files are lost", s.Standby)
	}
	return nil
}

func (s *Source) openStandby(ctx context.Context) (err error) {
	if s.Store, err = s.openStore(ctx, s.Standby); err != nil {
		return err
	}
	if err := s.Store.At(blockstore.Live).CheckSuperblock(ctx); errors.Is(err, errors.KindNotExist) {
		return err
	}
	return s.refuseForeignDisks(s.Standby)
}

// version counts only the entries that could be redone.
func (s *Store) version() newest.Version { return newest.Of(s.State, s.Log.Kept.Index) }

func (s *Store) isNewerThan(other *Store) bool {
	position, _ := newest.Choose([]newest.Version{other.version(), s.version()}, nil)
	return position > 0
}

// Knows reports whether all slots of a file were written before the store's last entry. A recovery frees the granted
// slots, whatever they hold, so a free slot proves nothing until the pool resumes.
func (s *Store) Knows(f *PooledFile) bool {
	tab := s.State.Pool()
	return !slices.ContainsFunc(f.slots, func(held slot.Info) bool {
		segment := tab.Segment(held.Segment)
		isLater := segment == nil || held.Slot >= segment.Next || segment.Granted.Has(held.Slot)
		return isLater || tab.Recovered && segment.Free.Has(held.Slot)
	})
}
