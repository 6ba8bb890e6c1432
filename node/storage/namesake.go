package storage

import (
	"context"
	stderrors "errors"
	"slices"

	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/disk"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// A namesake is a file with the name of a segment's copy, and another store's bytes. It comes about like this:
//
//  1. A store creates segment 7 on the disks c and d, and is rolled back.
//  2. The old store creates its own segment 7 on a and b, before c and d report and prove it old.
//  3. Either store needs another copy of its segment 7, and lists the other store's file as that copy.
//
// Both stores hand out the same inodes too, so a reader's checks would pass. A file from before a mark is therefore
// compared with the segment's other copies, before it is read or counted.

var errNamesake = errors.New(errors.KindExist, "the disk has another store's copy of that name, until dfs pool resume")

// keepMark creates the part if it is the disk.MarkFile of an old store.
func (k *keeper) keepMark(ctx context.Context, part slot.Part) error {
	k.mu.Lock()
	marked, isDue := k.marked, k.storeIsOld && part == disk.MarkFile(k.marked)
	k.mu.Unlock()
	if !isDue {
		return nil
	}
	if err := k.disk.Create(ctx, part, slot.Stamp{Timeline: marked}); !errors.Is(err, errors.KindNoSpace) {
		return err
	}
	return nil
}

// mayBeNamesake reports whether a file is older than the last mark, and has not been taken in since.
func (k *keeper) mayBeNamesake(part slot.Part) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.marked == 0 || !k.listed && k.copies[part] == nil {
		return false
	}
	stored, exists := k.disk.CopyID(part)
	isTakenIn := k.copies[part] != nil && stored.Compare(k.copies[part].ID) >= 0
	return exists && stored.Timeline < k.marked && !isTakenIn
}

// ruleOutNamesake succeeds if the copy may take over the disk's file. It erases a namesake once the pool is resumed.
func (k *keeper) ruleOutNamesake(ctx context.Context, c listedCopy) error {
	part := c.part()
	stored, _ := k.disk.CopyID(part)
	held, err := k.disk.Held(ctx, part)
	if err != nil {
		return err
	}
	sources := slices.DeleteFunc(k.sources(c), func(l pool.Location) bool {
		other := c.segment.Copies[c.segment.Find(l.Disk, l.Shard)]
		isUncompared := other.Pending || other.Missing == c.segment.Held() // it may be a namesake too
		return isUncompared || other == *c.Copy
	})
	scratch := make([]byte, slot.Blocks*slot.BlockSize)
	uncompared, err := k.drive.service.opt.Cluster.Pull(ctx, sources, part, held.Intersect(c.segment.Held()),
		func(right *poolrpc.Slot) error {
			k.drive.service.traffic.pulling.wait(ctx, right.Rows().Count()*slot.BlockSize)
			own, err := k.disk.ReadRows(ctx, part, right.Slot, 0, scratch, disk.Cancelable)
			if own.HasHead && (own.Head.Info != right.Info || own.Head.Sums != right.Sums) {
				return errNamesake
			}
			return errors.Ignore(err, errors.KindNotExist)
		})
	k.mu.Lock()
	mayErase := !k.storeIsOld
	k.mu.Unlock()
	switch {
	case stderrors.Is(err, errNamesake) && mayErase:
		return k.erase(ctx, part, step{order: stored})
	case err != nil:
		return err
	case uncompared.Minus(c.segment.Lacking(table.AnyCopy)) != "": // the file may be the last source of lost slots
		return errors.New(errors.KindUnavailable, "the other copies have not replied, so the disk's file cannot be compared")
	}
	return nil
}
