package fsck

import (
	"maps"
	"slices"
	"syscall"

	"dfs/fs/internal/correction"
	"dfs/fs/layout"
)

// name is an entry with its directory.
type name struct {
	layout.Entry
	dir uint64
}

func (e name) repair(a Action) Repair { return Repair{Action: a, Ino: e.Ino, Dir: e.dir, Name: e.Name} }

// wantedNames is how many names should lead to the inode, by its own fields.
func (n *node) wantedNames() uint32 {
	switch {
	case n.ino == layout.RootIno:
		return 0
	case n.dir():
		return min(n.nlink, 1)
	}
	return n.nlink
}

// disputed reports whether a repair depends on the names of the inode.
func (n *node) disputed() bool {
	return n.state&(damaged|faulty|misnamed|inLoop) != 0 || n.refs > n.wantedNames()
}

// corrections decides, where an inode and its names disagree, which of them is wrong. It reads the directories again,
// but only if there is such a case.
func (c *checker) corrections() error {
	names := map[uint64][]name{}
	faults := 0
	var short []*node // of names; only the first two
	for n := range c.nodes.all {
		if n.state&faulty != 0 && faults < repairsMax { // whatever else there is, since later stages rely on these
			faults++
			names[n.ino] = nil
		} else if n.disputed() && len(names) < repairsMax {
			names[n.ino] = nil
		}
		if n.refs < n.wantedNames() && len(short) < 2 {
			short = append(short, n)
		}
	}
	for _, r := range slices.Concat(c.repairs.lists[RemoveName], c.repairs.lists[Salvage]) {
		names[r.Ino] = nil
	}
	if err := c.collectNames(names); err != nil {
		return err
	}
	judge := nameJudge{checker: c}
	if len(short) == 1 {
		judge.nameless = short[0]
	}
	for _, ino := range slices.Sorted(maps.Keys(names)) {
		if err := judge.inode(ino, names[ino]); err != nil {
			return err
		}
	}
	return nil
}

// collectNames fills in the names of the inodes that the map has.
func (c *checker) collectNames(names map[uint64][]name) error {
	if len(names) == 0 {
		return nil
	}
	return c.eachDir(func(dir *node, d *layout.Dir) error {
		return d.Check(func(string) {}, func(e layout.Entry) {
			if list, wanted := names[e.Ino]; wanted {
				names[e.Ino] = append(list, name{e, dir.ino})
			}
		})
	})
}

// nameJudge proposes the repairs of disputed inodes.
type nameJudge struct {
	*checker
	// nameless is the only inode that lacks a name, or nil. With several, a wrong entry might match one by chance.
	nameless *node
}

func (j *nameJudge) inode(ino uint64, names []name) error {
	switch n := j.node(ino); {
	case n != nil && n.state&faulty != 0:
		j.correct(n, names)
	case n == nil || n.state&damaged != 0:
		return j.lost(ino, names)
	case n.refs > n.wantedNames():
		j.surplus(n, names)
	case n.state&misnamed != 0:
		return j.misnamed(n, names)
	case n.state&inLoop != 0:
		j.repairs.add(names[0].repair(DetachName)) // the next check moves it to lost+found
	}
	return nil
}

// hints prefers the type of a name that agrees with the inode.
func (j *nameJudge) hints(n *node, names []name) correction.Hints {
	h := correction.Hints{Ino: n.ino, Unlinked: len(names) == 0 && j.orphans[n.ino].unlinked}
	for _, e := range names {
		if h.Type == 0 || e.Type == n.typ() {
			h.Type = e.Type
		}
	}
	return h
}

func (j *nameJudge) correct(n *node, names []name) {
	if n.state&lacksBlocks != 0 {
		return
	}
	h := j.hints(n, names)
	j.repairs.add(Repair{Action: CorrectInode, Ino: n.ino, Type: h.Type, Unlinked: h.Unlinked})
}

// lost looks for something better than to remove the names of a lost inode.
func (j *nameJudge) lost(ino uint64, names []name) error {
	const probedBuckets = 8
	if isDir := ino == layout.RootIno || len(names) == 1 && names[0].Type == syscall.S_IFDIR; isDir {
		in, hasEntries := &layout.Inode{Ino: ino, Dir: layout.DirHeader{Buckets: probedBuckets}}, false
		d := layout.OpenDir(in, &vdiskBlocks{c: j.checker, in: in})
		if err := d.Check(func(string) {}, func(layout.Entry) { hasEntries = true }); err != nil {
			return err
		}
		if hasEntries {
			j.repairs.add(Repair{Action: RebuildDir, Ino: ino})
			return nil
		}
	}
	if nothingLost := len(j.repairs.lists[Salvage]) == 0; nothingLost && len(names) == 1 {
		j.redirect(names[0])
	}
	return nil
}

// redirect gives a wrong entry to the nameless inode, if one flipped bit explains both.
func (j *nameJudge) redirect(e name) bool {
	s := j.nameless
	if s == nil || !correction.OneBitApart(s.ino, e.Ino) || s.typ() != e.Type || s.dir() && s.parent != e.dir {
		return false
	}
	j.repairs.add(Repair{Action: CorrectEntry, Ino: s.ino, Dir: e.dir, Name: e.Name, LeadsTo: e.Ino})
	j.nameless = nil
	return true
}

// surplus takes away the names that cannot be the inode's. A file keeps all those of its type, because nothing tells
// which of them is wrong, or whether its link count is.
func (j *nameJudge) surplus(n *node, names []name) {
	own := func(e name) bool { return n.wantedNames() > 0 && e.Type == n.typ() }
	if n.dir() && n.wantedNames() > 0 {
		// Among siblings, the order of the entries is usually that of their inode numbers.
		if j.nameless != nil && j.nameless.ino < n.ino {
			slices.Reverse(names)
		}
		kept := max(0, slices.IndexFunc(names, func(e name) bool { return e.Type == n.typ() && e.dir == n.parent }))
		own = func(e name) bool { return e == names[kept] }
	}
	for _, e := range names {
		if !own(e) && !j.redirect(e) {
			j.repairs.add(e.repair(DetachName))
		}
	}
}

// misnamed settles a type or a ".." that differs from the entry.
func (j *nameJudge) misnamed(n *node, names []name) error {
	block, err := j.readBlock(layout.InodeAddr(n.ino))
	if err != nil {
		return err
	}
	var likely layout.Inode
	if likely.Checker().Recognize(block, j.hints(n, names)) && likely.Mode != n.mode {
		j.correct(n, names)
		return nil
	}
	for _, e := range names {
		if n.dir() || e.Type != n.typ() {
			j.repairs.add(Repair{Action: CorrectEntry, Ino: n.ino, Dir: e.dir, Name: e.Name, LeadsTo: n.ino})
		}
	}
	return nil
}
