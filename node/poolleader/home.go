package poolleader

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"dfs/internal/base/errors"
	"dfs/internal/base/manual"
	"dfs/internal/base/parse"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/healing"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// This file has the choice of a home node, across whose disks the pool then lies, and the checks of a switch.

// loneMember returns the id of the cluster's only member, or "" if there are several.
func (t *term) loneMember() string {
	if members := t.Replica.Members(); len(members) == 1 {
		return string(members[0].ID)
	}
	return ""
}

// withHome completes the settings with the request's home node, and with its word on the store.
func (t *term) withHome(tab *table.Table, next table.Settings, in *poolpb.ArrangeRequest) (_ table.Settings, err error) {
	switch in.Across {
	case poolpb.Across_ACROSS_UNCHANGED:
	case poolpb.Across_ACROSS_BOXES:
		next.Home = ""
	case poolpb.Across_ACROSS_DISKS:
		if next.Home, err = t.chooseHome(tab, in.On); err != nil {
			return next, err
		}
	}
	switch {
	case in.StoreIsMirrored == nil:
	case !in.GetStoreIsMirrored():
		next.MirroredStore = ""
	case next.Home == "":
		return next, errors.New(errors.KindInvalid,
			"--store-is-mirrored is for a pool on one box: add --across disks, or leave the flag out")
	default:
		next.MirroredStore = cmp.Or(t.loneMember(), next.Home)
	}
	return next, nil
}

func (t *term) chooseHome(tab *table.Table, named string) (string, error) {
	var nodes []string // with disks
	for _, n := range tab.Nodes {
		if slices.ContainsFunc(tab.Disks, func(d table.Disk) bool { return d.Node == n.ID }) {
			nodes = append(nodes, n.ID)
		}
	}
	if lone := t.loneMember(); len(nodes) == 0 && lone != "" { // its first report may be on its way
		nodes = []string{lone}
	}
	switch home := cmp.Or(named, tab.Home); {
	case slices.Contains(nodes, home):
		return home, nil
	case len(nodes) == 0:
		return "", errors.New(errors.KindInvalid, "no node has a pool disk: run dfs disk add DIR first")
	case named != "":
		return "", errors.New(errors.KindNotExist, "there is no node %.200q with pool disks: give --on %s",
			named, strings.Join(nodes, " or --on "))
	case len(nodes) > 1:
		return "", errors.New(errors.KindInvalid, "several nodes have disks, and only one can keep the data: add --on %s",
			strings.Join(nodes, " or --on "))
	}
	return nodes[0], nil
}

// homeFlags returns the flags that change the home node and the word on the store, each after a space.
func homeFlags(old, next table.Settings) (flags string) {
	switch next.Home {
	case old.Home:
	case "":
		flags = " --across boxes"
	default:
		flags = " --across disks --on " + next.Home
	}
	if next.MirroredStore != old.MirroredStore {
		flags += fmt.Sprintf(" --store-is-mirrored=%t", next.MirroredStore != "")
	}
	return flags
}

// checkLoneMember refuses a new pool or a switch that would promise more than the only store can keep.
func (t *term) checkLoneMember(tab *table.Table, next table.Settings, in *poolpb.ArrangeRequest) error {
	lone := t.loneMember()
	switch {
	case lone == "", enabled(tab) && next.Home == tab.Home:
	case next.Home == "" && !in.Settings.GetEnable():
		return errors.New(errors.KindInvalid, "a cluster of one node cannot have a pool across boxes, because all files "+
			"depend on that node's store: first add a member with disks (see %s)",
			manual.Place{Guide: "disks.md", Section: "Grow from one box"})
	case next.Home == "":
		flags := "--parity 1"
		if next.Parity || in.Settings.GetCopies() != 0 {
			flags = flagFor(next)
		}
		if in.DryRun {
			flags += " --dry-run"
		}
		return errors.New(errors.KindInvalid, "a cluster of one node cannot have a pool across boxes: add members first; "+
			"or to survive a dead disk in this box, run: dfs pool enable %s --across disks", flags)
	}
	return nil
}

// checkSwitch refuses a switch that cannot finish. after has the new settings.
func checkSwitch(after *table.Table, disks conditions) error {
	working, listed := countWorkingDomains(after, disks), countListedDomains(after, nil)
	if scheme := healing.SchemeOf(after.Settings); scheme.Widest(working) < scheme.Widest(listed) {
		return errors.New(errors.KindBusy, "only %d of the %d %s work now: first bring back what dfs disk ls shows as "+
			"out of use, or give that up with dfs disk forget", working, listed, listedDomains(after.Settings))
	}
	where, target := "across boxes", "a box other than the largest"
	if after.Home != "" {
		where, target = "on node "+after.Home+" alone", "that node"
	}
	if size, needed := capacityBytes(after, disks), keptBytes(after); needed > size {
		return errors.New(errors.KindNoSpace, "%s, the pool has room for %s, and it holds %s: first remove files or "+
			"snapshots, or give %s another disk with dfs disk add DIR", where, parse.SizeText(size), parse.SizeText(needed), target)
	}
	if blocks := healing.Shortfall(after, disks, nil); blocks > 0 {
		return errors.New(errors.KindNoSpace, "the disks are too full to convert %s, because a segment needs both layouts "+
			"for a moment: first remove some files or snapshots, or give the fullest box another disk with dfs disk add DIR",
			parse.SizeText(blocks*slot.BlockSize))
	}
	return nil
}

// keptBytes returns the pool's use, without the segments whose disks were forgotten.
func keptBytes(tab *table.Table) uint64 {
	blocks := tab.Zeros
	for _, s := range tab.Segments {
		if s.Decodes(table.AnyCopy) {
			blocks += s.LiveBlocks + s.DroppedBlocks
		}
	}
	return blocks * slot.BlockSize
}

// homeNotes says what a pool survives after a change of its home node.
func homeNotes(after *table.Table, reports *reportSet) []string {
	switch {
	case after.Home == "" && after.Switching:
		return []string{"until the conversion ends, the data survives dead disks as before, but not the loss of its box"}
	case after.Home == "":
		return nil
	}
	notes := []string{fmt.Sprintf("with this setting, large files survive the loss of %d of the disks of node %s, "+
		"but not the loss of that box", after.Spare(), after.Home)}
	return append(notes, reports.driveNotes(after)...)
}

// unmirroredDrive returns the drive of the only store, if that is said to be mirrored and lies on one drive.
// This is no proof, because a RAID controller shows its mirror as one drive.
func (t *term) unmirroredDrive(mirroredStore string) string {
	if mirroredStore == "" || mirroredStore != t.loneMember() {
		return ""
	}
	if drives := t.StoreDrives(); len(drives) == 1 {
		return drives[0]
	}
	return ""
}

// errIsHome refuses to take all disks of the home node away.
func errIsHome(tab *table.Table) error {
	return errors.New(errors.KindBusy, "the pool lies on the disks of node %s alone: to move it to another node, "+
		"run: dfs pool set --across disks --on NODE; to spread it over several, run: dfs pool set --across boxes; only if "+
		"these disks are gone for good, give each up with dfs disk forget --accept-loss DISK", tab.Home)
}

// domainNoun names the failure domains in the plural.
func domainNoun(s table.Settings) string {
	if s.Home != "" {
		return "disks"
	}
	return "nodes"
}

// listedDomains names what countListedDomains counts.
func listedDomains(s table.Settings) string {
	if s.Home != "" {
		return "disks of node " + s.Home
	}
	return "nodes with disks"
}

// workingDomains names what countWorkingDomains counts.
func workingDomains(s table.Settings) string {
	if s.Home != "" {
		return "working disks"
	}
	return "nodes with working disks"
}
