package destname

import (
	"cmp"
	"fmt"
	"slices"

	"dfs/fs/layout"
)

// Names are those of one directory's copy. In the zero value every name stays. They are safe for concurrent use.
type Names struct {
	rules    Rules
	taken    map[string]bool   // all names of the copy, folded
	changed  map[string]string // by the original name
	original map[string]string // the reverse of changed
}

// Assign names the entries of a directory. It calls list only if the destination has limits, and then keeps all names
// in memory.
//
// Names that the destination takes come first, so that no changed name displaces one. Among equals the lowest inode
// number wins, and the others get " (2)", " (3)" and so on.
func (r Rules) Assign(list func(add func(layout.Entry))) Names {
	if r.changes == nil && r.folds == nil && r.bytesCut == 0 {
		return Names{}
	}
	var entries []layout.Entry
	list(func(e layout.Entry) { entries = append(entries, e) })
	slices.SortFunc(entries, func(a, b layout.Entry) int {
		return cmp.Or(cmp.Compare(a.Ino, b.Ino), cmp.Compare(a.Name, b.Name))
	})
	n := Names{rules: r, taken: map[string]bool{}, changed: map[string]string{}, original: map[string]string{}}
	var rest []string
	for _, e := range entries {
		if stays := r.Nearest(e.Name) == e.Name && n.take(e.Name); !stays {
			rest = append(rest, e.Name)
		}
	}
	marksUsed := map[string]int{} // by the nearest name; many names may share one
	for _, name := range rest {
		nearest := r.Nearest(name)
		changed := nearest
		for !n.take(changed) {
			marksUsed[nearest]++
			changed = r.marked(nearest, fmt.Sprintf(" (%d)", marksUsed[nearest]+1))
		}
		n.changed[name] = changed
		n.original[changed] = name
	}
	return n
}

// take reserves a name, and reports whether it was free.
func (n Names) take(name string) bool {
	wasFree := !n.Has(name)
	n.taken[apply(n.rules.folds, name)] = true
	return wasFree
}

// Has reports whether the destination takes name for that of an entry. It is false if the destination has no limits.
func (n Names) Has(name string) bool { return n.taken[apply(n.rules.folds, name)] }

// OfCopy returns the name that an entry gets.
func (n Names) OfCopy(original string) string { return cmp.Or(n.changed[original], original) }

// Original is the reverse of OfCopy.
func (n Names) Original(ofCopy string) string { return cmp.Or(n.original[ofCopy], ofCopy) }
