package poolleader

import (
	"fmt"
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/expect"
)

var onBox = table.Settings{Copies: 2, Parity: true, Home: "box"}

// reportBox enters disks of the node "box" into a table. Their ids and paths count from 1.
func reportBox(t *testing.T, tab *table.Table, disks ...*poolpb.DiskReport) *reportSet {
	r := newReportSet()
	n := &nodeReport{ReportRequest: &poolpb.ReportRequest{Node: "box", Disks: disks}, refusals: map[slot.DiskID]*poolpb.Refusal{}}
	for i, d := range disks {
		d.Id, d.Path = uint64(i+1), fmt.Sprint("/", i+1)
	}
	expect.NoError(t, tab.Apply(table.Entry{}, r.diskChanges(tab, n, "")...))
	r.record(tab, n)
	return &r
}

func onDrives(names ...string) *poolpb.DiskReport { return &poolpb.DiskReport{Drives: names} }

func TestTwoDisksOnOneDriveMakeNoHome(t *testing.T) {
	tab := &table.Table{}
	disks := []*poolpb.DiskReport{onDrives("sda"), onDrives("sdb", "sda"), onDrives(), onDrives()}
	r := reportBox(t, tab, disks...)
	expect.NoError(t, r.checkDrives(tab))
	tab.Settings = onBox
	expect.Error(t, r.checkDrives(tab), errors.KindInvalid, "to do without /1, run: dfs disk forget 0000000000000001")

	r = reportBox(t, tab, disks...)
	listed := r.describeNodes(tab, r.conditions(tab))[0].Disks
	if len(r.nodes["box"].refusals) > 0 || listed[1].SharesDriveWith != listed[0].ID || !listed[2].DriveUnknown {
		t.Errorf("the disks that the pool has already are %+v", listed)
	}

	expect.NoError(t, tab.Apply(table.Entry{}, table.Forget{Disks: []slot.DiskID{1}}))
	expect.NoError(t, r.checkDrives(tab))
	expect.Match(t, "^dfs cannot tell which drives hold /3, /4:", strings.Join(r.driveNotes(tab), "\n"))
}

func TestAHomeGetsNoSecondDiskOnADrive(t *testing.T) {
	tab, unplugged := &table.Table{Settings: onBox}, onDrives("sdc")
	reportBox(t, tab, onDrives("sda"), unplugged)
	unplugged.Health = poolpb.Health_HEALTH_FAILED
	r := reportBox(t, tab, onDrives("sda"), unplugged, onDrives("sda"), onDrives("sdb"), onDrives("sdb"), onDrives("sdc"))
	refusals := r.nodes["box"].refusals
	expect.Match(t, "same drive as the disk /1", refusals[3].GetReason())
	expect.Match(t, "same drive as the disk /4", refusals[5].GetReason())
	expect.Match(t, "^box$", r.reply(tab, r.nodes["box"], 0).Home)
	if len(tab.Disks) != 4 {
		t.Errorf("the table has %+v", tab.Disks)
	}
}

// The two partitions may hold shards that no other disk has.
func TestAHomeTakesBothPartitionsOfADeadBox(t *testing.T) {
	tab := &table.Table{Settings: onBox}
	expect.NoError(t, tab.Apply(table.Entry{},
		table.SetNode{ID: "dead"}, table.SetDisk{ID: 1, Node: "dead"}, table.SetDisk{ID: 2, Node: "dead"}))
	first, second := onDrives("sda"), onDrives("sda")
	first.Id, second.Id = 1, 2
	n := &nodeReport{ReportRequest: &poolpb.ReportRequest{Node: "box", Disks: []*poolpb.DiskReport{first, second}}}
	expect.Match(t, "^$", n.driveRefusal(tab, second))
}

func TestTheForecastOfMovingIn(t *testing.T) {
	for percentFull, want := range map[uint64]string{
		2:  "^$",
		50: `take 500.0 MiB .* the pool holds 580.0 MiB, so they fit, with 80.0 MiB to spare$`,
		56: "may not fit",
		70: `take 700.0 MiB .* the pool holds 580.0 MiB, so they do not fit: leave at least 120.0 MiB out`,
	} {
		var disks []*poolpb.DiskReport
		for _, size := range []uint64{400 << 20, 400 << 20, 200 << 20} {
			other := size * percentFull / 100
			disks = append(disks, &poolpb.DiskReport{FreeBytes: size - other, OtherBytes: other})
		}
		tab := &table.Table{Settings: onBox}
		r := reportBox(t, tab, disks...)
		expect.Match(t, want, strings.Join(r.moveInNotes(tab, r.conditions(tab)), "\n"))
	}
}
