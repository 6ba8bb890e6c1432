package storage

import (
	"slices"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/table"
)

// reportedFrontier is what the leader compares with its table, before it accepts the disk.
func (k *keeper) reportedFrontier() *poolpb.Frontier {
	k.mu.Lock()
	defer k.mu.Unlock()
	out := &poolpb.Frontier{Stamp: stampToWire(k.frontier.Stamp), Segment: uint64(k.frontier.Segment)}
	for segment, end := range k.frontier.Ends {
		out.Ends = append(out.Ends, &poolpb.SegmentEnd{Segment: uint64(segment), Slot: uint32(end)})
	}
	return out
}

// checkAge refuses a reply that lacks the store's age. Its leader may not have compared the frontiers, so its table may
// call the slots of newer files free.
func checkAge(reply *poolpb.ReportResponse) error {
	switch reply.StoreAge {
	case poolpb.StoreAge_STORE_AGE_CURRENT, poolpb.StoreAge_STORE_AGE_OLD:
		return nil
	}
	return errors.New(errors.KindNotSupported,
		"the leader does not say whether its store is older than the pool's disks, so this node ignores it: upgrade the leader")
}

// followAge takes in what the leader has concluded from the disks' frontiers.
func (k *keeper) followAge(reply *poolpb.ReportResponse) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if stamp := stampFromWire(reply.Stamp); stamp.Compare(k.frontier.Stamp) > 0 {
		k.frontier.Stamp = stamp
	}
	wasOld, mark := k.storeIsOld, table.LastMark(reply.Clusters)
	k.storeIsOld = reply.StoreAge == poolpb.StoreAge_STORE_AGE_OLD
	k.frontier.Ends = nil // the leader has compared them, and each later grant advances the stamp
	if k.storeIsOld && mark.Timeline != k.marked {
		k.schedule(disk.MarkFile(mark.Timeline), true)
	}
	k.marked = mark.Timeline
	if wasOld && !k.storeIsOld {
		chans.Wake(k.wakeErasures)
		for _, r := range k.repairs { // some may wait to erase a namesake
			k.retryNow(r)
		}
	}
}

// IsOpening reports whether a disk may still prove the store old, because no leader has accepted it yet.
func (s *Service) IsOpening() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.drives, func(d *drive) bool {
		return d.refusal == "" && d.problem == nil && (d.keeper == nil || !d.keeper.isListed())
	})
}
