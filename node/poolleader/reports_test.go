package poolleader

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// reportOf is the report of a node with one working disk.
func reportOf(node string, disk slot.DiskID, backlog uint64) *nodeReport {
	return &nodeReport{ReportRequest: &poolpb.ReportRequest{Node: node, Since: &poolpb.Stamp{},
		Disks: []*poolpb.DiskReport{{Id: uint64(disk), Health: poolpb.Health_HEALTH_OK, Backlog: backlog}}}}
}

func TestACloneThatTakesOverIsCheckedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tab := newReportSet(), &table.Table{Disks: []table.Disk{{ID: 1, Node: "a"}}}
		r.record(tab, reportOf("a", 1, 0))
		time.Sleep(silentAfter)
		refused := reportOf("b", 1, 0) // a refused disk has no backlog
		refused.Disks[0].Problem = "the disk is a clone"
		r.record(tab, refused)
		tab.Disks[0].Node = "b"
		reopened := reportOf("b", 1, 1)
		reopened.Since = nil
		for i, n := range []*nodeReport{refused, reportOf("b", 1, 9), reportOf("b", 1, 0), reopened} {
			r.record(tab, n)
			if got := r.reliable(table.Copy{Disk: 1}); got != (i == 2) {
				t.Errorf("after report %d, reliable is %v", i, got)
			}
		}
	})
}

func TestALateDiscardSparesTheLastCopyOfASlot(t *testing.T) {
	for name, test := range map[string]struct {
		missing           slot.Set
		backlog           uint64
		orders, takenBack int
	}{
		"the other copy is complete":  {orders: 1},
		"the other copy lacks a slot": {missing: slot.SetOf(1), takenBack: 1},
		"the other copy is unchecked": {backlog: 1},
	} {
		tab := &table.Table{Disks: []table.Disk{{ID: 1, Node: "a"}, {ID: 2, Node: "b"}},
			Segments: []*table.Segment{{ID: 1, Slots: 2, Next: 2, Copies: []table.Copy{{Disk: 2, Missing: test.missing}}}},
			Discards: []table.CopyName{{Disk: 1, Segment: 1}}}
		r, returned := newReportSet(), reportOf("a", 1, 0)
		r.record(tab, reportOf("b", 2, test.backlog))
		r.record(tab, returned)
		orders, changes := r.reply(tab, returned, 1).Discards, r.upkeep(tab)
		if len(orders) != test.orders || len(changes) != test.takenBack {
			t.Errorf("%s: the orders are %v, and the changes %v", name, orders, changes)
		}
	}
}

// A node of release 0.3 cannot say that the operator is adding a disk.
func TestAnOlderNodeCanTakeAMovedDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tab := newReportSet(), &table.Table{Disks: []table.Disk{{ID: 1, Node: "a"}}}
		time.Sleep(silentAfter)
		if reason, _ := r.refusal(tab, "b", &poolpb.DiskReport{Id: 1}, ""); reason != "" {
			t.Error(reason)
		}
	})
}

func TestADiskIsCheckingUntilTheTableHasItsUnlistedCopies(t *testing.T) {
	known := &poolpb.StrayCopy{Copy: &poolpb.CopyName{Disk: 1, Segment: 1}}
	unknown := &poolpb.StrayCopy{Copy: &poolpb.CopyName{Disk: 1, Segment: 2}}
	for name, test := range map[string]struct {
		backlog           uint64
		unlisted          []*poolpb.StrayCopy
		copies            []table.Copy
		isQuiet, checking bool
	}{
		"nothing to report":                {},
		"not searched yet":                 {backlog: 1, checking: true},
		"an unlisted copy with lost slots": {unlisted: []*poolpb.StrayCopy{known}, checking: true},
		"that unlisted copy is listed":     {unlisted: []*poolpb.StrayCopy{known}, copies: []table.Copy{{Disk: 1, Pending: true}}},
		"that unlisted copy is surplus":    {unlisted: []*poolpb.StrayCopy{known}, copies: []table.Copy{{Disk: 2}}},
		"more unlisted copies may follow":  {unlisted: slices.Repeat([]*poolpb.StrayCopy{unknown}, listMax), checking: true},
		"the leader leaves all these":      {unlisted: slices.Repeat([]*poolpb.StrayCopy{unknown}, listMax), isQuiet: true},
	} {
		tab := &table.Table{Disks: []table.Disk{{ID: 1, Node: "a"}}, Nodes: []table.Node{{ID: "a"}},
			Segments: []*table.Segment{{ID: 1, Slots: 1, Next: 1, Copies: test.copies}}}
		r, n := newReportSet(), reportOf("a", 1, test.backlog)
		n.Strays, n.quiet = test.unlisted, test.isQuiet
		r.record(tab, n)
		if d := r.describeNodes(tab, r.conditions(tab))[0].Disks[0]; d.Checking != test.checking {
			t.Errorf("%s: %+v", name, d)
		}
	}
}
