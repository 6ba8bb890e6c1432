package source

import (
	"context"
	stderrors "errors"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/standbydir"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// takeStandby makes the newest standby that opens the Store. It fails only if ctx ends: the disks are useful without one.
func (s *Source) takeStandby(ctx context.Context) error {
	newest := new(Source)
	for _, d := range s.Pool.disks {
		found, _ := standbydir.List(d.data) // OpenOffline has just listed that directory
		for _, path := range found.Whole {
			other := &Source{opt: s.opt, Pool: s.Pool, Standby: path}
			if err := other.openStandby(ctx); ctx.Err() != nil {
				return stderrors.Join(ctx.Err(), other.Close(), newest.Close())
			} else if err != nil {
				s.opt.Warnf("the standby %s is left out: %v", path, err)
			} else if newest.Store == nil || other.Store.stamp().Compare(newest.Store.stamp()) > 0 {
				newest, other = other, newest
			}
			_ = other.Close() // it was only read, and its scratch file takes room from DEST
		}
	}
	s.Store, s.Standby = newest.Store, newest.Standby
	s.closeLater(newest)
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

// stamp counts only the entries that could be redone.
func (s *Store) stamp() slot.Stamp {
	return slot.Stamp{Timeline: s.State.Pool().Timeline, Index: s.Log.Kept.Index}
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
