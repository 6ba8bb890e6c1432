package admin

import (
	"context"
	"slices"

	"dfs/fs/fsck"
	"dfs/internal/base/errors"
)

// ConfirmedFsck is Fsck, but fails with KindCorrupt if a second member does not need the same repairs. Use it before you
// apply a report's Repairs, which would otherwise copy the damage of one replica to all.
func (c *Client) ConfirmedFsck(ctx context.Context, node string, progress func(FsckProgress)) (*FsckReport, error) {
	return c.fsck(ctx, node, progress, func(status *Status, first *FsckReport) error {
		if len(first.Repairs) == 0 || len(status.members) == 1 {
			return nil
		}
		differs, err := c.isContradicted(ctx, status, first, progress)
		if err != nil || !differs {
			return err
		}
		return errors.New(errors.KindCorrupt, "the replicas differ, so a repair could copy the damage of one to all; "+
			"run dfs compare --repair first")
	})
}

// isContradicted has another member check the same snapshot. Without one, it compares the replicas
// as far as writes and unreadable blocks allow.
func (c *Client) isContradicted(ctx context.Context, status *Status, first *FsckReport,
	progress func(FsckProgress)) (bool, error) {
	for _, n := range status.members.Replying() {
		if n.ReachedAt == first.Address {
			continue
		}
		second, err := c.fsckAt(ctx, n.ReachedAt, first.Index, progress)
		if err != nil {
			return false, errors.New(errors.KindOf(err), "confirming the check on node %s: %w", n.ID, err)
		}
		return second.lacksRepairOf(first) || first.lacksRepairOf(second), nil
	}
	comparison, err := c.Compare(ctx, 0, nil)
	if errors.Is(err, errors.KindTimeout) || errors.Is(err, errors.KindCorrupt) {
		return false, nil
	}
	return err == nil && comparison.Err() != nil, err
}

// lacksRepairOf ignores the repairs that depend on the pool at the time of a check. A full list may have left out any.
func (r *FsckReport) lacksRepairOf(other *FsckReport) bool {
	const fullList = 8192 // as in package fsck
	proposed := map[fsck.Repair]bool{}
	for _, repair := range r.Repairs {
		proposed[repair] = true
	}
	varying := []fsck.Action{fsck.DropSlot, fsck.PunchLost, fsck.AdjustZeros}
	if len(r.Skipped) > 0 { // a member keeps the quotas' figures of only the newest snapshots
		varying = append(varying, fsck.ChargeBlocks, fsck.ChargeFiles, fsck.DeclareQuota)
	}
	return len(r.Repairs) < fullList && slices.ContainsFunc(other.Repairs, func(repair fsck.Repair) bool {
		return !slices.Contains(varying, repair.Action) && !proposed[repair]
	})
}
