// Package newest decides which copy of a lone box's store is the newest: the store itself, or one of its standbys. The
// node, dfs node adopt, the cut of a log and salvage all ask Choose, so that each advises what the others do.
package newest

import (
	"cmp"
	"slices"
	"strings"

	"dfs/blockstore"
	"dfs/internal/base/escape"
	"dfs/pool/slot"
)

// Version says how far one copy of the store reaches.
type Version struct {
	Timeline slot.Timeline
	Record   uint64 // the index of the last change of a file
	Index    uint64 // of the last usable entry
	// IsResumed is false from a recovery or a mark until the pool is resumed. Until then, nobody has given up the changes
	// of the earlier timeline.
	IsResumed bool
	IsOld     bool // it is marked as old
}

// Of takes the state of a copy, and the index of the last entry that has led to it.
func Of(state *blockstore.State, index uint64) Version {
	tab := state.Pool()
	return Version{Timeline: tab.Timeline, Record: state.LastWriteIndex(), Index: index,
		IsResumed: !tab.Recovered, IsOld: tab.StoreIsOld()}
}

// Choose returns the position of the newest copy, and among equals the first. So the store goes first, if there is one.
// isOutdated says that one of the minimums proves that copy, as a standby, to lack changes. copies must not be empty.
func Choose(copies []Version, minimums []Minimum) (position int, isOutdated bool) {
	newest := slices.MaxFunc(copies, compare)
	return slices.Index(copies, newest), slices.ContainsFunc(minimums, func(m Minimum) bool { return m.outdates(newest) })
}

// compare counts records before timelines and entries. An old store gains both as soon as it runs, but takes no record.
func compare(a, b Version) int {
	switch {
	case a.Timeline > b.Timeline && a.IsResumed:
		return 1
	case b.Timeline > a.Timeline && b.IsResumed:
		return -1
	case a.Record != b.Record:
		return cmp.Compare(a.Record, b.Record)
	case a.IsOld && !b.IsOld:
		return -1
	case b.IsOld && !a.IsOld:
		return 1
	}
	return cmp.Or(cmp.Compare(a.Timeline, b.Timeline), cmp.Compare(a.Index, b.Index))
}

// AdoptCommand returns the command that makes the newest copy the store in a data directory.
func AdoptCommand(data string, disks []string) string {
	return "dfs node adopt --data " + escape.ShellWord(data) + DiskFlags(disks)
}

// DiskFlags returns the flags that name these disks, each after a space.
func DiskFlags(disks []string) string {
	var flags strings.Builder
	for _, path := range disks {
		flags.WriteString(" --disk " + escape.ShellWord(path))
	}
	return flags.String()
}
