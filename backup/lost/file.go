package lost

import (
	"maps"
	"slices"

	"dfs/fs"
	"dfs/fs/fsck"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
)

// file is the state of one file during a run.
type file struct {
	File
	lost       spans         // its blocks in damaged pieces
	unreadable spans         // some of those, which the check has tried one by one
	remains    spans         // instead of lost, if they are all readable
	zeroed     *zeroed.Entry // nil unless a repair has zeroed some of it

	refilledEnd uint64       // the block after the last one that this run has written
	hasChanged  bool         // no further backup can have its present version
	unusable    map[int]bool // the backups that have it, but not whole
	firstFlaw   string       // what is wrong with the first of those
}

func (f *file) isOpen() bool { return f.Outcome == "" }

func (f *file) giveUp(reason string) {
	f.Outcome = Lost
	f.Reason = reason
}

func (f *file) finish(o Outcome, from Backup) {
	f.Outcome = o
	f.Backup = from.Number
	f.Taken = from.Header.Snapshot.Time()
}

// filesOf returns the files in the order of their blocks in a backup. It gives up those that no backup can help.
func filesOf(t Target) []*file {
	byIno := map[uint64]*file{}
	for _, loss := range t.Losses {
		f := byIno[loss.Ino]
		if f == nil {
			f = &file{Ino: loss.Ino, Path: loss.Path, unusable: map[int]bool{}}
			byIno[loss.Ino] = f
		}
		f.add(loss, t.Zeroed)
	}
	for _, r := range t.Repairs { // a file's pieces ascend
		if f := byIno[r.Ino]; f != nil && r.Action == fsck.PunchLost {
			f.unreadable = zeroed.AppendPiece(f.unreadable, r.Slot.Owner, r.Slot.Mask)
		}
	}
	files := make([]*file, 0, len(byIno))
	for _, ino := range slices.Sorted(maps.Keys(byIno)) {
		files = append(files, byIno[ino])
	}
	return files
}

func (f *file) add(loss fsck.Loss, list zeroed.List) {
	switch loss.Kind {
	case fsck.LostData:
		f.lost = loss.Blocks
		if len(f.lost) == 0 {
			f.giveUp("the check does not say which of its data is lost")
		}
	case fsck.LastShards:
		f.remains = loss.Blocks
	case fsck.ZeroedData:
		if entry, isListed := list[f.Ino]; isListed {
			f.zeroed = &entry
		} else {
			f.giveUp("it has been written to or removed since the check; see dfs pool status --lost")
		}
	case fsck.UnreachableData:
		f.giveUp("some of its data is on disks that do not work; bring them back, or if they are gone for good, " +
			"run dfs disk forget --accept-loss and repeat this command")
	case fsck.BadMap, fsck.BadPointer:
		f.giveUp("its map is damaged; run dfs fsck --repair --accept-loss PATH, and repeat this command")
	default:
		f.giveUp(loss.Text)
	}
}

func (f *file) needsBackup() bool { return f.isOpen() && (len(f.lost) > 0 || f.zeroed != nil) }

// isSameFile reports whether an inode of a backup is an earlier state of a present one. old may be nil.
func isSameFile(now fs.Attr, old *layout.Inode) bool {
	return old != nil && old.Nlink > 0 && old.Btime.Time().Equal(now.Btime)
}

// looksUnchanged compares the size and the mtime.
//
// A repair overwrites the mtime, so only the contents show a write after it. If the file has lost more data since,
// such a write may be in that data, and nothing shows it.
func (f *file) looksUnchanged(now fs.Attr, old *layout.Inode) bool {
	switch {
	case now.Size != old.Size:
		return false
	case now.Mtime.Equal(old.Mtime.Time()):
		return true
	}
	return f.zeroed != nil && len(f.lost) == 0 && f.zeroed.Size == old.Size && f.zeroed.Mtime == old.Mtime
}

// isOlderThan compares the mtimes. That of a zeroed file is the one before its repair.
func (f *file) isOlderThan(now fs.Attr, old *layout.Inode) bool {
	if f.zeroed != nil {
		return f.zeroed.Mtime.Before(old.Mtime)
	}
	return now.Mtime.Before(old.Mtime.Time())
}
