package renamerace

import "dfs/fuse/internal/dcache"

// task is what is known of a thread that looks names up.
type task struct {
	last   Lookup
	before Lookup // the last LOOKUP of another name than last's
	pass   pass
	to     dcache.Name // the name that got ESTALE
	hidden uint64      // the inode that was found at to, and reported as missing

	refusedAt uint64 // the number of the LOOKUP that has ended the first pass

	rmdirRestarted bool // the task is in the second pass of an rmdir
}

// endsRmdir reports whether a LOOKUP of name shows that the kernel has ended the task's rmdir without a request. The kernel
// does so if a name is missing or no directory, but it may first look up that name once more.
func (t *task) endsRmdir(name dcache.Name) bool {
	hasLookedUp := t.last.At.Name != ""
	return hasLookedUp && !t.last.IsDir && t.last.At != name
}

// pass says where in a rename a task is.
type pass uint8

const (
	first   pass = iota // in the first pass, or in no rename
	refused             // the new name has got ESTALE
	second              // it has got ESTALE twice, or other names were looked up since
	missed              // one of those was missing: the call is over, unless the kernel looks that name up again
	ending              // the second pass has reached the new name
)

// refuse ends the first pass at the last LOOKUP, if that LOOKUP belongs to a rename.
func (t *task) refuse(kind Kind) Verdict {
	switch kind {
	case None, Unknown:
		return Reply
	case SameNameFirst:
		t.pass = second
	default:
		t.pass = refused
	}
	t.to = t.last.At
	t.refusedAt = t.last.Unique
	return Restart
}

// advanceFound moves the task on by a LOOKUP that has found name. It reports whether the LOOKUP repeats the one that has
// just got ESTALE.
func (t *task) advanceFound(name dcache.Name) (repeated bool) {
	switch {
	case t.pass == refused && t.to == name:
		t.pass = second
		return true
	case t.pass == refused:
		t.pass = second
	case t.pass == second && t.to == name:
		t.pass = ending
	case t.pass == ending && t.to.Name != name.Name: // the old name may be the same, in another directory
		t.pass = first
	}
	return false
}

// advanceMissing moves the task on by a LOOKUP that has not found name.
func (t *task) advanceMissing(name dcache.Name) {
	switch {
	case t.to == name && (t.pass == second || t.pass == ending):
		t.pass = ending
	case t.to != name && (t.pass == refused || t.pass == second):
		t.pass = missed
	default:
		t.pass = first
	}
}
