package snaprestore

import (
	"cmp"
	"context"
	"path"
	"strings"
	"syscall"

	"dfs/fs/fsimage"
	"dfs/fs/fsimage/diff"
	"dfs/fs/layout"
	"dfs/fs/restoring"
	"dfs/internal/base/errors"
)

// walker fills a plan. For a rollback it compares what has the same path. For an undelete it follows inodes: it compares
// each present directory with the same one in the old snapshot, wherever that was, and with a removed one of its name.
type walker struct {
	*plan
	old, now snapshot
	opt      Options
	differ   *diff.Differ
	forks    []fork          // they wait, so that their inodes are read together
	entered  map[uint64]bool // the directories that were compared with themselves
	leftOut  map[nameIn]bool // names in the old snapshot's trashes; see readTrash
	movers   map[uint64]bool // the directories that a rollback compares with themselves
}

// fork is a present path at which the two snapshots may have different directories.
type fork struct {
	parent    *directory
	path      string
	rest      string // leads from there to Options.Path, if that is further down
	sides     [2]fsimage.File
	movesBack bool // the present side is the old directory, which has another path now
}

// compare plans all that differs below opt.Path.
func compare(ctx context.Context, old, now snapshot, opt Options, movers map[uint64]bool) (_ *plan, err error) {
	p := &plan{byIno: map[uint64]*file{}, oldDirs: map[uint64]bool{}, trashed: map[uint64]bool{}}
	w := walker{plan: p, old: old, now: now, opt: opt,
		entered: map[uint64]bool{}, leftOut: map[nameIn]bool{}, movers: movers}
	top := fork{path: "/", rest: path.Join("/", opt.Path)[1:]}
	for i, s := range [2]snapshot{old, now} {
		root, err := s.tree.Root(ctx, errors.New(errors.KindNotExist, "the snapshot is older than the first mount, and has no files"))
		if err != nil {
			return nil, err
		}
		top.sides[i] = fsimage.Top(root)
	}
	if w.differ, err = diff.New(ctx, opt.Store.Reader, opt.Old, opt.Now); err != nil {
		return nil, err
	}
	err = w.walk(ctx, top)
	for err == nil && len(w.forks) > 0 {
		err = w.walkForks(ctx)
	}
	w.connect()
	return w.plan, err
}

// walk compares the sides of f, down to the next forks.
func (w *walker) walk(ctx context.Context, f fork) error {
	w.stack = nil
	if f.parent != nil {
		w.stack = []*directory{f.parent}
	}
	if f.rest != "" {
		return w.stepDown(ctx, f)
	}
	return w.differ.Walk(ctx, f.path, f.sides, func(at string, s [2]fsimage.File) error {
		if at != f.path && w.leftOut[nameIn{restoring.VersionOf(w.parentOf(at).old).Ino, path.Base(at)}] {
			return diff.ErrSkipDir
		}
		if at != f.path && w.forksAt(s) {
			w.forks = append(w.forks, fork{parent: w.parentOf(at), path: at, sides: s})
			return diff.ErrSkipDir
		}
		if hasArrived := !s[0].IsDir() && w.movers[s[1].Entry.Ino]; hasArrived { // its entries are compared at its old path
			w.visitDir(w.push(at, s))
			return diff.ErrSkipDir
		}
		if !w.enter(s) {
			return diff.ErrSkipDir
		}
		if at == f.path && f.movesBack {
			w.visitMover(w.push(at, s))
			return nil
		}
		if w.opt.isUndelete() && s[0].IsDir() && trashName.MatchString(path.Base(at)) {
			if err := w.readTrash(ctx, s[0].Entry.Ino); unlessDamage(err) != nil {
				return err
			}
		}
		return w.visit(at, s)
	})
}

func (w *walker) forksAt(s [2]fsimage.File) bool {
	if !w.opt.isUndelete() {
		return w.movers[s[0].Entry.Ino] && !s[1].IsDir()
	}
	return (s[0].IsDir() || s[1].IsDir()) && s[0].Entry.Ino != s[1].Entry.Ino
}

// enter reports whether the sides have yet to be compared. Both walks of a fork lead to its present subdirectories.
func (w *walker) enter(s [2]fsimage.File) bool {
	ino := s[0].Entry.Ino
	if !s[0].IsDir() || ino != s[1].Entry.Ino {
		return true
	}
	isNew := !w.entered[ino]
	w.entered[ino] = true
	return isNew
}

// stepDown looks up the next name on the way to the path.
func (w *walker) stepDown(ctx context.Context, f fork) error {
	if old, now := f.sides[0], f.sides[1]; old.IsDir() && now.Inode != nil && !now.IsDir() {
		return errors.New(errors.KindNotDir, "%q is no directory now: restore that path, with --delete", f.path)
	}
	if !w.enter(f.sides) {
		return nil
	}
	if w.opt.isUndelete() && f.sides[0].IsDir() {
		if err := w.findTrashes(ctx, f.sides[0].Inode); unlessDamage(err) != nil {
			return err
		}
	}
	base, rest, _ := strings.Cut(f.rest, "/")
	next := fork{parent: w.push(f.path, f.sides), path: path.Join(f.path, base), rest: rest}
	next.parent.isAbove = true
	for i, s := range [2]snapshot{w.old, w.now} {
		if way, err := s.tree.Resolve(ctx, f.sides[i].Inode, base); err == nil {
			next.sides[i] = way.Last()
		} else if !fsimage.IsAbsent(err) {
			return err
		}
	}
	switch lacksOld, top := next.sides[0].Inode == nil, path.Join(next.path, rest); {
	case w.forksAt(next.sides):
		w.forks = append(w.forks, next)
		return nil
	case lacksOld && w.opt.isUndelete():
		return nil
	case lacksOld && next.sides[1].Inode == nil:
		return errors.New(errors.KindNotExist, "neither the snapshot nor the present has %q: give a path from the "+
			"root of dfs, without the mount point or symbolic links", top)
	case lacksOld && rest == "" && !w.opt.Delete:
		return errors.New(errors.KindNotExist, "the snapshot lacks %q: choose another snapshot, or remove the "+
			"path with --delete", top)
	}
	return w.walk(ctx, next)
}

// walkForks walks the forks that wait, and collects those below them.
func (w *walker) walkForks(ctx context.Context) error {
	forks := w.forks
	w.forks = nil
	var oldInos, nowInos []uint64
	for _, f := range forks {
		oldInos = append(oldInos, f.sides[0].Entry.Ino)
		nowInos = append(nowInos, f.sides[1].Entry.Ino)
	}
	is, nowErr := w.now.inodes(ctx, oldInos)
	was, oldErr := w.old.inodes(ctx, nowInos)
	if err := cmp.Or(oldErr, nowErr); err != nil {
		return err
	}
	for _, f := range forks {
		if left := is.found[f.sides[0].Entry.Ino]; !w.opt.isUndelete() {
			f.sides[1] = fsimage.Top(left)
			f.movesBack = true
		} else if isLiveDir(left) { // it is compared where it is now
			f.sides[0] = fsimage.File{}
		}
		if arrived := was.found[f.sides[1].Entry.Ino]; isLiveDir(arrived) {
			same := f
			same.sides[0] = fsimage.Top(arrived)
			if err := w.walk(ctx, same); err != nil {
				return err
			}
		}
		if err := w.walk(ctx, f); err != nil {
			return err
		}
	}
	return nil
}

func isLiveDir(in *layout.Inode) bool { return in != nil && in.IsDir() && in.Nlink > 0 }

// pathOf returns the path of a directory. It is not safe for concurrent use.
func (s snapshot) pathOf(ctx context.Context, ino uint64) (string, error) {
	errNoName := errors.New(errors.KindCorrupt, "directory %d has no name; run dfs fsck", ino)
	if at, isKnown := s.dirPaths[ino]; isKnown && at == "" { // it is its own ancestor
		return "", errNoName
	} else if isKnown {
		return at, nil
	}
	s.dirPaths[ino] = ""
	dir, err := s.tree.Inode(ctx, ino)
	if !isLiveDir(dir) {
		return "", cmp.Or(err, errNoName)
	}
	above, err := s.pathOf(ctx, dir.Parent)
	if err != nil {
		return "", err
	}
	parent, err := s.tree.Inode(ctx, dir.Parent)
	if err != nil {
		return "", err
	}
	if err := s.tree.List(ctx, parent)(func(e layout.Entry) error {
		if e.Type == syscall.S_IFDIR {
			s.dirPaths[e.Ino] = path.Join(above, e.Name)
		}
		return nil
	}); err != nil {
		return "", err
	}
	return s.pathOf(ctx, ino)
}
