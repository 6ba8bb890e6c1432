package snaprestore

import (
	"context"
	"path"
	"slices"
	"sync/atomic"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/fs/restoring"
)

// plan lists what may differ below the path. Its size follows the changes and the directories.
type plan struct {
	dirs      []*directory // of the old snapshot, each after its parent
	files     []*file
	additions []*name      // of files, at paths where the old snapshot has no file
	addedDirs []*directory // at paths where the old snapshot has no directory, each after its parent
	moves     []*directory // those of dirs that move back

	byIno   map[uint64]*file
	oldDirs map[uint64]bool // all below the path
	trashed map[uint64]bool // the entries of the old snapshot's trashes; only an undelete reads those
	stack   []*directory    // of the walk
}

// directory is a path that is a directory in at least one snapshot.
type directory struct {
	path     string
	parent   *directory
	old, now *layout.Inode // without their entries; either may be nil
	isAbove  bool          // the restored path lies below it
	isListed bool          // in plan.dirs
	// inTheWay marks an addition where the old snapshot has a file, or one below such an addition.
	inTheWay bool
	isTaken  bool // a file has its name now
	// source is the present place of a directory that moves back. Its now is then the inode at that place.
	source *directory
	// hasNewer marks one with an addition or a changed file, at any depth. opensNewer says that the old rights of it, or
	// of a directory below it, may admit more users to such a file. Only markNewer sets them.
	hasNewer, opensNewer bool
	trashEntry           uint64 // the inode that returns into it from a trash

	live      uint64      // its inode; 0 while it is missing
	isChanged atomic.Bool // by this restore
	differs   atomic.Bool // its names stay different from those in the old snapshot
}

// name is a path that is no directory in at least one snapshot.
type name struct {
	dir  *directory
	base string
	old  uint64 // the file that has the name in the old snapshot, or 0 for an addition
	now  uint64 // the file that has the name now, or 0

	inTheWay bool // of an addition: see directory.inTheWay
	isTaken  bool // a directory has the name now
	isGone   bool // the restore has moved or removed this addition
}

func (n *name) isAddition() bool      { return n.old == 0 }
func (n *name) path() string          { return path.Join(n.dir.path, n.base) }
func (n *name) entry() restoring.Name { return restoring.Name{Dir: n.dir.live, Base: n.base} }

// file is an inode of the old snapshot that is no directory.
type file struct {
	ino       uint64
	names     []*name // in the old snapshot
	elsewhere []*name // its present names below the path, other than those
	choice    choice
	hasFailed bool
}

func makePlan(ctx context.Context, old, now snapshot, opt Options) (*plan, error) {
	p, err := compareWithMoves(ctx, old, now, opt)
	if err != nil {
		return nil, err
	}
	if opt.OnlyMissing {
		for _, f := range p.files {
			f.elsewhere = nil // so that it does not move back
		}
	}
	if opt.isUndelete() {
		p.keepOnly(opt.Only)
	}
	return p, nil
}

func (p *plan) push(at string, s [2]fsimage.File) *directory {
	header := func(s fsimage.File) *layout.Inode {
		if !s.IsDir() {
			return nil
		}
		in := *s.Inode
		in.Inline = nil
		return &in
	}
	d := &directory{path: at, parent: p.parentOf(at), old: header(s[0]), now: header(s[1])}
	if d.now != nil {
		d.live = d.now.Ino
	}
	p.stack = append(p.stack, d)
	return d
}

// parentOf leaves the directories that the walk has finished. It returns nil for the root.
func (p *plan) parentOf(at string) *directory {
	for ; len(p.stack) > 0; p.stack = p.stack[:len(p.stack)-1] {
		if top := p.stack[len(p.stack)-1]; top.path == path.Dir(at) {
			return top
		}
	}
	return nil
}

// list puts a directory of the old snapshot into the plan, after the directories above it.
func (p *plan) list(d *directory) {
	if d == nil || d.isListed {
		return
	}
	p.list(d.parent)
	if d.old != nil {
		d.isListed = true
		p.dirs = append(p.dirs, d)
	}
}

func (p *plan) visit(at string, s [2]fsimage.File) error {
	if s[0].IsDir() || s[1].IsDir() {
		p.visitDir(p.push(at, s))
		return nil
	}
	old, now := s[0].Inode, s[1].Inode
	isUnchanged := s[0].Entry.Ino == s[1].Entry.Ino && old.Ctime == now.Ctime
	if isUnchanged && now.Nlink == 1 {
		return nil
	}
	n := &name{dir: p.parentOf(at), base: path.Base(at), old: s[0].Entry.Ino, now: s[1].Entry.Ino}
	p.list(n.dir)
	if n.isAddition() {
		p.additions = append(p.additions, n)
		return nil
	}
	f := p.byIno[n.old]
	if f == nil {
		f = &file{ino: n.old}
		p.byIno[f.ino] = f
		p.files = append(p.files, f)
	}
	f.names = append(f.names, n)
	return nil
}

func (p *plan) visitDir(d *directory) {
	if d.old == nil {
		p.addedDirs = append(p.addedDirs, d)
		p.list(d.parent)
		return
	}
	p.oldDirs[d.old.Ino] = true
	if d.now == nil || d.now.Ctime != d.old.Ctime {
		p.list(d)
	}
}

func (p *plan) visitMover(d *directory) {
	p.visitDir(d)
	p.list(d)
	p.moves = append(p.moves, d)
}

// connect joins the two visits of each path whose type has changed, and finds the present names of each file.
func (p *plan) connect() {
	wantedDirs, wantedNames := map[string]*directory{}, map[string]*name{}
	for _, d := range p.dirs {
		wantedDirs[d.path] = d
	}
	for _, f := range p.files {
		for _, n := range f.names {
			if n.now == 0 {
				wantedNames[n.path()] = n
			}
		}
	}
	for _, d := range p.addedDirs {
		d.inTheWay = d.parent.inTheWay
		if n := wantedNames[d.path]; n != nil {
			n.isTaken, d.inTheWay = true, true
		}
	}
	additions := p.additions
	p.additions = nil
	for _, addition := range additions {
		if n := wantedNames[addition.path()]; n != nil { // such as a symbolic link in place of a regular file
			n.now = addition.now
			continue
		}
		addition.inTheWay = addition.dir.inTheWay
		if d := wantedDirs[addition.path()]; d != nil {
			d.isTaken, addition.inTheWay = true, true
		}
		p.additions = append(p.additions, addition)
		p.noteElsewhere(addition)
	}
	for _, f := range p.files {
		for _, n := range f.names {
			if n.now != f.ino {
				p.noteElsewhere(n)
			}
		}
	}
}

// forgetRun takes back what a dry run has noted in the plan, except for its choices.
func (p *plan) forgetRun() {
	for _, d := range slices.Concat(p.dirs, p.addedDirs) {
		d.live = restoring.VersionOf(d.now).Ino
		d.isChanged.Store(false)
		d.differs.Store(false)
	}
	for _, f := range p.files {
		f.hasFailed = false
	}
	for _, n := range p.additions {
		n.isGone = false
	}
}

func (p *plan) noteElsewhere(n *name) {
	if f := p.byIno[n.now]; f != nil {
		f.elsewhere = append(f.elsewhere, n)
	}
}
