package diskuse

import (
	"cmp"
	"slices"

	"dfs/internal/vocab/leaveout"
	"dfs/wal"
)

const (
	largestCount = 5
	largestDepth = 3 // reaches a folder in a home
)

// Largest returns the folders to suggest for --leave-out: the five largest down to depth 3, the largest first. One may
// lie below another. dirs are the Directories of the root, and leftOut is a clean list.
//
// The results are copies, whose Size and Files do not count the folders in leftOut. Folders that hold no large file's
// worth of data, or whose paths --leave-out refuses, are omitted.
func Largest(dirs []*Dir, leftOut []string) []*Dir {
	copies := map[*Dir]*Dir{}
	var largest []*Dir
	for _, d := range dirs { // parents come first
		if d.Parent == nil || d.Removed {
			continue
		}
		switch p := d.Path(); {
		case slices.Contains(leftOut, p):
			for above := d.Parent; above != nil; above = above.Parent {
				if c := copies[above]; c != nil {
					c.Size -= d.Size
					c.Files -= d.Files
				}
			}
		case d.Depth <= largestDepth && !leaveout.Covers(leftOut, p):
			if _, err := leaveout.Clean([]string{p}); err == nil {
				copies[d] = new(*d)
				largest = append(largest, copies[d])
			}
		}
	}
	largest = slices.DeleteFunc(largest, func(d *Dir) bool { return d.Size*wal.BlockSize < leaveout.FileBytesMin })
	slices.SortStableFunc(largest, func(a, b *Dir) int { return cmp.Compare(b.Size, a.Size) })
	return largest[:min(len(largest), largestCount)]
}
