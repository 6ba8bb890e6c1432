package poolleader

import (
	"fmt"
	"slices"
	"strings"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/wire/poolpb"
	"dfs/pool/report"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// The disks of a home node are failure domains, so no two of them may lie on one drive.

// shareDrive compares two disks of one node. The kernel may have given the name of a dead disk's drive to a new one.
func shareDrive(a, b *poolpb.DiskReport) bool {
	bothWork := a.GetHealth() == poolpb.Health_HEALTH_OK && b.GetHealth() == poolpb.Health_HEALTH_OK
	isBelowB := func(drive string) bool { return slices.Contains(b.GetDrives(), drive) }
	return bothWork && a.GetId() != b.GetId() && slices.ContainsFunc(a.GetDrives(), isBelowB)
}

// driveSharer returns another disk of the same node that lies on one of d's drives.
func (r *reportSet) driveSharer(tab *table.Table, d table.Disk) (_ table.Disk, found bool) {
	for _, other := range tab.Disks {
		if other.Node == d.Node && shareDrive(r.disks[d.ID].DiskReport, r.disks[other.ID].DiskReport) {
			return other, true
		}
	}
	return table.Disk{}, false
}

// checkDrives refuses a home node with two disks on one drive.
func (r *reportSet) checkDrives(tab *table.Table) error {
	for _, d := range tab.Disks {
		if d.Node != tab.Home {
			continue
		}
		other, found := r.driveSharer(tab, d)
		if !found {
			continue
		}
		if other.Blocks < d.Blocks {
			d, other = other, d
		}
		next := fmt.Sprintf("dfs disk forget %v", d.ID)
		if tab.DiskBlocks[d.ID] > 0 {
			next = fmt.Sprintf("dfs disk drain %v; once it is drained, run: %s", d.ID, next)
		}
		return errors.New(errors.KindInvalid, "%s and %s of node %s are on one drive, so they would fail together; "+
			"to do without %[1]s, run: %[4]s", escape.ShellWord(d.Path), escape.ShellWord(other.Path), d.Node, next)
	}
	return nil
}

// driveRefusal says why a home node cannot get a new disk, or returns "". Of two new disks on one drive, it accepts the
// first in the report. It never refuses a listed disk, which may hold data.
func (n *nodeReport) driveRefusal(tab *table.Table, d *poolpb.DiskReport) string {
	if _, isListed := tab.Disk(slot.DiskID(d.Id)); isListed || n.Node != tab.Home {
		return ""
	}
	position := slices.Index(n.Disks, d)
	for i, other := range n.Disks {
		id := slot.DiskID(other.Id)
		isAccepted := n.owns(tab, id) || i < position && n.refusals[id] == nil
		if isAccepted && shareDrive(d, other) {
			return report.SameDriveAs(other.Path)
		}
	}
	return ""
}

// driveNotes names the disks of the home node that may not fail alone.
func (r *reportSet) driveNotes(tab *table.Table) (notes []string) {
	var unknown []string
	for _, d := range tab.Disks {
		report, path := r.disks[d.ID], escape.ShellWord(d.Path)
		if d.Node != tab.Home || !report.working() {
			continue
		}
		if len(report.Drives) == 0 {
			unknown = append(unknown, path)
		}
		if report.SharesStore {
			notes = append(notes, path+" shares a file system with the store, so its loss would take the store too")
		}
	}
	if len(unknown) > 0 {
		slices.Sort(unknown)
		notes = append(notes, "dfs cannot tell which drives hold "+strings.Join(unknown, ", ")+
			": make sure that no two pool disks share a drive")
	}
	return notes
}
