package repair

import (
	"context"
	"slices"

	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/pool/report"
	"dfs/internal/pool/slot"
)

// requireAllDisks refuses to give up pooled data while a disk is away or refused. That disk may have a copy that the
// table does not list, for example after dfs node recover.
func (r *run) requireAllDisks(ctx context.Context, repairs []fsck.Repair) error {
	if !slices.ContainsFunc(repairs, func(r fsck.Repair) bool { return r.Action == fsck.PunchLost }) {
		return nil
	}
	status, err := r.client.PoolStatus(ctx)
	if err != nil {
		return err
	}
	return allDisksWork(status)
}

func allDisksWork(status *report.Pool) error {
	if status.Settling {
		return errors.New(errors.KindBusy, "some pool disks have not reported to the new leader yet; try again in a minute")
	}
	for _, n := range status.Nodes {
		for _, d := range n.Disks {
			if !d.State.Readable() {
				return errors.New(errors.KindBusy, "pool disk %s of node %s is %s, and may have data that seems lost; "+
					"bring it back before a repair (see: dfs disk ls), or run: dfs disk forget %[1]s", d.ID, n.ID, d.State)
			}
		}
		if n.Storage && !n.Up { // only a running node's refused disks are listed
			return errors.New(errors.KindBusy, "storage node %s is silent, and may have data that seems lost; "+
				"start it before a repair, or run: dfs node remove %[1]s", n.ID)
		}
	}
	return nil
}

// rewriteRemains moves the good blocks of damaged slots to new slots, because healing copies only whole slots.
func (r *run) rewriteRemains(ctx context.Context, repairs []fsck.Repair) {
	var pieces []slot.Owner
	for _, repair := range repairs {
		if repair.Action == fsck.PunchLost && repair.Slot.Mask != slot.Full {
			pieces = append(pieces, repair.Slot.Owner)
		}
	}
	if len(pieces) == 0 {
		return
	}
	if err := r.server.MovePieces(ctx, pieces, true); err != nil {
		r.Log("the repaired files still use damaged slots; replace each file by a copy: " + err.Error())
	}
}
