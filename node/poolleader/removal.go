package poolleader

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/healing"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// Drain implements poolpb.PoolAdminServer.
func (s adminService) Drain(ctx context.Context, in *poolpb.DrainRequest) (*poolpb.ChangeResponse, error) {
	return s.change(ctx, func(t *term) ([]string, error) {
		tab, disks := t.survey()
		var leaving []slot.DiskID
		var changes []table.Change
		for _, id := range in.Disks {
			switch d, known := tab.Disk(slot.DiskID(id)); {
			case !known && t.refuses(slot.DiskID(id)):
				return nil, errors.New(errors.KindInvalid, "the pool does not use that disk: run dfs disk forget %v",
					slot.DiskID(id))
			case !known:
				return nil, errNoDisk(slot.DiskID(id))
			case !in.Undo:
				leaving = append(leaving, d.ID)
				changes = append(changes, table.SetDiskState{Disk: d.ID, From: d.State, To: table.DiskDraining})
			case d.State == table.DiskDraining:
				changes = append(changes, table.SetDiskState{Disk: d.ID, From: d.State, To: table.DiskFilling})
			}
		}
		if err := checkRoom(tab, disks, leaving); err != nil {
			return nil, err
		}
		notes := drainNotes(tab, leaving)
		if in.CheckOnly {
			return notes, nil
		}
		if len(leaving) > 0 && !enabled(tab) {
			return nil, errors.New(errors.KindNotSupported,
				"the pool is not enabled, so there is nothing to drain: run dfs disk forget %v", leaving[0])
		}
		return notes, t.Propose(ctx, changes...)
	})
}

// drainNotes warns of a drain that leaves too few domains for the shards of some data.
func drainNotes(tab *table.Table, leaving []slot.DiskID) []string {
	domains := countListedDomains(tab, leaving)
	var blocks uint64
	for _, s := range tab.Segments {
		isLeaving := func(c table.Copy) bool { return slices.Contains(leaving, c.Disk) }
		if width, _ := mainLayout(tab, s); width+tab.Spare() > domains && slices.ContainsFunc(s.Copies, isLeaving) {
			blocks += s.LiveBlocks + s.DroppedBlocks
		}
	}
	if blocks == 0 {
		return nil
	}
	return []string{fmt.Sprintf("too few %s remain for the shards of %s, so all that data is rewritten in narrower "+
		"layouts; if you are replacing the disk, add the new one now",
		domainNoun(tab.Settings), parse.SizeText(blocks*slot.BlockSize))}
}

func errNoDisk(id slot.DiskID) error {
	return errors.New(errors.KindNotExist, "the pool has no disk %v (see: dfs disk ls)", id)
}

// checkRoom refuses if the data cannot have its copies without the leaving disks.
func checkRoom(tab *table.Table, disks conditions, leaving []slot.DiskID) error {
	if len(leaving) == 0 {
		return nil
	}
	if tab.Home != "" && countListedDomains(tab, leaving) == 0 && countListedDomains(tab, nil) > 0 {
		return errIsHome(tab)
	}
	domains := countDomains(tab, func(d table.Disk) bool { return !disks[d.ID].Gone && stays(tab, d, leaving) })
	advice := "run dfs disk add DIR first"
	if fewer := min(domains, tab.Copies-1); fewer >= table.CopiesMin {
		advice += ", or dfs pool set " + flagFor(table.Settings{Copies: fewer, Parity: tab.Parity})
	}
	if domains < tab.Copies {
		return errors.New(errors.KindNoSpace, "the other disks have no room: %s %d %s, "+
			"and %d would remain: %s", needs(tab.Settings), tab.Copies, listedDomains(tab.Settings), domains, advice)
	}
	if blocks := healing.Shortfall(tab, disks, leaving); blocks > 0 {
		return errors.New(errors.KindNoSpace, "the other disks have no room for %s of the data: %s",
			parse.SizeText(blocks*slot.BlockSize), advice)
	}
	return nil
}

// Forget implements poolpb.PoolAdminServer.
func (s adminService) Forget(ctx context.Context, in *poolpb.ForgetRequest) (*poolpb.ChangeResponse, error) {
	return s.change(ctx, func(t *term) ([]string, error) {
		tab, disks := t.survey()
		change := table.Forget{Node: in.Node, AcceptLoss: in.AcceptLoss}
		var refused []slot.DiskID
		for _, number := range in.Disks {
			id := slot.DiskID(number)
			switch _, known := tab.Disk(id); {
			case known:
				change.Disks = append(change.Disks, id)
			case t.refuses(id):
				refused = append(refused, id)
			case !slices.Contains(tab.Forgotten, id): // a retry succeeds
				return nil, errNoDisk(id)
			}
		}
		for _, d := range tab.Disks {
			if d.Node == in.Node {
				change.Disks = append(change.Disks, d.ID)
			}
		}
		if in.Node != "" && in.Node == tab.Home && len(change.Disks) > 0 {
			return nil, errIsHome(tab)
		}
		notes, err := checkForget(tab, disks, change)
		if err != nil || in.CheckOnly {
			return notes, err
		}
		t.evict(refused)
		if err := t.Propose(ctx, change); err != nil || in.Node == "" {
			return notes, err
		}
		return notes, t.narrowToListedDomains(ctx)
	})
}

// refuses reports whether id is the alias of a refused disk.
func (t *term) refuses(id slot.DiskID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for node, n := range t.reports.nodes {
		for refused := range n.refusals {
			if alias(node, refused) == id {
				return true
			}
		}
	}
	return false
}

// evict tells nodes to forget refused disks, in the replies to their next reports.
func (t *term) evict(aliases []slot.DiskID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range aliases {
		t.reports.evicted[id] = time.Now()
	}
}

// checkForget counts only copies on working disks, because the other disks may never return.
func checkForget(tab *table.Table, disks conditions, change table.Forget) (notes []string, err error) {
	if slots := change.Loses(tab, func(c table.Copy) bool { return disks[c.Disk].Working }); slots > 0 {
		size := parse.SizeText(uint64(slots) * slot.PieceBytes)
		loss, risk := "no other working copy", "remove the last copy"
		if tab.Parity {
			loss, risk = "too few working shards", "leave too few shards"
		}
		if change.AcceptLoss {
			return []string{fmt.Sprintf("up to %s have %s (see: dfs pool status --lost)", size, loss)}, nil
		}
		return nil, errors.New(errors.KindBusy, "that may %s of up to %s: bring the missing disks back, or run "+
			"dfs disk drain first; only if they are gone for good, give the data up with dfs disk forget --accept-loss %v",
			risk, size, change.Disks[0])
	}
	var blocks uint64
	var working []slot.DiskID
	for _, id := range change.Disks {
		if blocks += tab.DiskBlocks[id]; disks[id].Working && tab.DiskBlocks[id] > 0 {
			working = append(working, id)
		}
	}
	if !change.AcceptLoss {
		err = checkRoom(tab, disks, working)
	}
	if blocks > 0 {
		notes = append(notes, fmt.Sprintf("%s have less redundancy until the pool has healed",
			parse.SizeText(blocks*slot.BlockSize)))
	}
	return notes, err
}
