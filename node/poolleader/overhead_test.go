package poolleader

import (
	"testing"
	"testing/synctest"

	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

func TestRoomLeavesOutOnlyTheUseThatStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, margin = 12800, 100
		r := newReportSet()
		tab := &table.Table{Disks: []table.Disk{{ID: 1, Node: "a"}}, DiskChanged: map[slot.DiskID]uint64{1: 5}}
		for _, step := range []struct {
			name                              string
			listed, used, index, backlog, off uint64
		}{
			{name: "filled holes", listed: 4000, used: 6000, index: 5, off: 6000},
			{name: "the node has not heard of free slots", listed: 1000, used: 6000, index: 4, off: 3000},
			{name: "it punches", listed: 1000, used: 5000, index: 5, backlog: 1, off: 3000},
			{name: "the punches have freed less", listed: 1000, used: 3500, index: 5, off: 3500},
			{name: "a scrub beside writers", listed: 1000, used: 1010, index: 4, off: 1010},
		} {
			tab.DiskBlocks = map[slot.DiskID]uint64{1: step.listed}
			d := &poolpb.DiskReport{Id: 1, Backlog: step.backlog, UsedBytes: step.used * slot.BlockSize,
				FreeBytes: (size - step.used) * slot.BlockSize}
			in := &poolpb.ReportRequest{Node: "a", Since: &poolpb.Stamp{Index: step.index}, Disks: []*poolpb.DiskReport{d}}
			r.record(tab, &nodeReport{ReportRequest: in, quiet: true})
			if got, want := r.conditions(tab)[1].Free, size-margin-step.off; got != want {
				t.Errorf("%s: room for %d blocks, want %d", step.name, got, want)
			}
		}
	})
}

func TestADiskWithUnerasedDataIsNotDrained(t *testing.T) {
	d := table.Disk{ID: 1, Node: "a", State: table.DiskDraining}
	r, tab := newReportSet(), &table.Table{Disks: []table.Disk{d}}
	for _, in := range []*poolpb.DiskReport{{Id: 1, FreeBytes: 1, ErasableBytes: 1}, {Id: 1, EraseProblem: "disputed"}} {
		r.record(tab, &nodeReport{ReportRequest: &poolpb.ReportRequest{Node: "a", Disks: []*poolpb.DiskReport{in}}})
		if got := r.describeDisk(tab, d, r.conditions(tab)[1], 0).State; got != report.Draining {
			t.Errorf("with %v, the disk is %s", in, got)
		}
	}
}
