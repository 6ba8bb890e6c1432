package repair

import (
	"context"
	"slices"
	"time"

	"dfs/admin"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/pool/report"
	"dfs/pool/slot"
)

// diskPoll is the pause between two looks at the disks that are being checked.
const diskPoll = time.Second

// diskGuard keeps a repair from giving up pooled data that some disk has. A disk may have copies that the table does
// not list, for example after dfs node recover, or if it was forgotten and added again. The leader lists such copies
// only after the disk's node has found and reported them.
type diskGuard struct {
	status func(context.Context) (*report.Pool, error)
	log    func(text string)
}

// check returns the result of a check. If that proposes to give up data, all disks have worked and were checked both
// before and after it. It refuses while a disk is away or refused, and waits while a disk is being checked.
func (g diskGuard) check(ctx context.Context,
	check func(context.Context) (*admin.FsckReport, error)) (*admin.FsckReport, error) {
	before, err := g.status(ctx)
	if err != nil {
		before = &report.Pool{} // a cluster without a pool needs no status
	}
	for {
		found, err := check(ctx)
		if err != nil || !slices.ContainsFunc(found.Repairs, givesUpData) {
			return found, err
		}
		after, waited, err := g.awaitChecked(ctx)
		if err != nil {
			return nil, err
		}
		if !waited && slices.Equal(checkedDisks(before), checkedDisks(after)) {
			return found, nil
		}
		before = after
	}
}

func givesUpData(r fsck.Repair) bool {
	return r.Action == fsck.PunchLost || r.Action == fsck.ForgetSlot
}

// awaitChecked returns the first status in which all disks are checked, and whether an earlier one had others.
func (g diskGuard) awaitChecked(ctx context.Context) (_ *report.Pool, waited bool, _ error) {
	for announced := ""; ; {
		status, err := g.status(ctx)
		if err != nil {
			return nil, false, err
		}
		if err := allDisksWork(status); err != nil {
			return nil, false, err
		}
		disk := firstChecking(status)
		if disk == "" {
			return status, announced != "", nil
		}
		if disk != announced {
			g.log("waiting until pool disk " + disk + " is checked, because it may have data that seems lost")
			announced = disk
		}
		if err := retry.Sleep(ctx, diskPoll); err != nil {
			return nil, false, err
		}
	}
}

// firstChecking returns the id of a disk that is being checked, or "".
func firstChecking(status *report.Pool) string {
	for _, n := range status.Nodes {
		for _, d := range n.Disks {
			if d.Checking {
				return d.ID
			}
		}
	}
	return ""
}

// checkedDisks returns the ids of the disks of which the leader knows all copies.
func checkedDisks(status *report.Pool) (ids []string) {
	for _, n := range status.Nodes {
		for _, d := range n.Disks {
			if d.State.Readable() && !d.Checking {
				ids = append(ids, d.ID)
			}
		}
	}
	return ids
}

func allDisksWork(status *report.Pool) error {
	if status.Settling {
		return errors.New(errors.KindBusy, "some pool disks have not reported to the new leader yet; try again in a minute")
	}
	for _, n := range status.Nodes {
		for _, d := range n.Disks {
			if !d.State.Readable() {
				return errors.New(errors.KindBusy, "pool disk %s of node %s is %s, and may have data that seems lost; "+
					"bring it back before a repair (see: dfs disk ls); only if it is gone for good, run: dfs disk forget %[1]s",
					d.ID, n.ID, d.State)
			}
		}
		if n.Storage && !n.Up { // only a running node's refused disks are listed
			return errors.New(errors.KindBusy, "storage node %s is silent, and may have data that seems lost; "+
				"start it before a repair; only if it is gone for good, run: dfs node remove %[1]s", n.ID)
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
