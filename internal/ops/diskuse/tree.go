package diskuse

import (
	"context"
	"path"
	"slices"
	"strings"
	"syscall"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/ops/backup/flow"
	"dfs/internal/ops/backup/fstree"
	"dfs/internal/ops/backup/logical"
)

const (
	dirsAtOnce  = 32 // whose inodes are read together
	groupInodes = 16
)

// Dir is a directory with all that lies below it.
type Dir struct {
	Name    string
	Parent  *Dir  // nil at the top
	Depth   int   // below the top
	Removed bool  // only snapshots have it
	Size    int64 // blocks of the current files, with their inodes
	Held    int64 // blocks that only snapshots hold
	Files   int64 // current ones, of any type but directory

	ino uint64
}

// Path returns the path from the root.
func (d *Dir) Path() string {
	var names []string
	for ; d != nil; d = d.Parent {
		names = append(names, d.Name)
	}
	slices.Reverse(names)
	return path.Join(names...)
}

// account is the blocks of one inode that no directory has taken yet.
type account struct{ size, held int64 }

// survey is one call of Directories.
type survey struct {
	store    logical.Store
	accounts map[uint64]*[groupInodes]account
	dirs     []*Dir // parents first
	byInode  map[uint64]*Dir
}

// Directories returns the directory top, followed by all below it. now is as for Freed. A file with several names
// counts once. A removed file counts in its directory of the newest snapshot that has it.
func Directories(ctx context.Context, store logical.Store, top string, now blockstore.View) ([]*Dir, error) {
	// Directories are never pooled.
	s := survey{store: logical.Store{Reader: store.Reader}, accounts: map[uint64]*[groupInodes]account{},
		byInode: map[uint64]*Dir{}}
	first, err := resolve(ctx, s.store.Tree(now), path.Clean("/"+top))
	if err != nil {
		return nil, err
	}
	views, err := history(ctx, store, now)
	if err != nil {
		return nil, err
	}
	terms := []interval{{to: now}}
	if hasSnapshots := len(views) > 2; hasSnapshots {
		terms = append(sequence(views, 1), interval{to: now, sign: -1})
	}
	if err := count(ctx, store, terms, func(t interval, w written) {
		a := s.account(w.ino)
		if a.held += t.sign * (w.Store + w.Pool); t.from == 0 && t.to == now {
			a.size += w.Store + w.Pool + w.zeros
		}
	}); err != nil {
		return nil, err
	}
	s.addDir(first)
	err = s.walk(ctx, now, []*Dir{first}, false)
	for i := len(views) - 2; i > 0 && err == nil; i-- {
		err = s.findRemoved(ctx, views[i], views[i+1])
	}
	for _, d := range slices.Backward(s.dirs[1:]) {
		d.Parent.Size += d.Size
		d.Parent.Held += d.Held
		d.Parent.Files += d.Files
	}
	return s.dirs, err
}

func resolve(ctx context.Context, tree fstree.Tree, top string) (*Dir, error) {
	in, err := tree.Root(ctx)
	if err != nil {
		return nil, err
	} else if in == nil {
		return nil, errors.New(errors.KindNotExist, "the cluster has no file system yet; the first mount creates it")
	}
	for name := range strings.FieldsFuncSeq(top, func(r rune) bool { return r == '/' }) {
		switch in, err = tree.Lookup(ctx, in, name); {
		case errors.Is(err, errors.KindNotExist):
			return nil, errors.New(errors.KindNotExist,
				"there is no %q; give a path from the root of the file system, without the mount point", top)
		case err != nil:
			return nil, err
		case !in.IsDir():
			return nil, errors.New(errors.KindNotDir, "%q is not a directory", name)
		}
	}
	return &Dir{Name: top, ino: in.Ino}, nil
}

func (s *survey) account(ino uint64) *account {
	group := s.accounts[ino/groupInodes]
	if group == nil {
		group = new([groupInodes]account)
		s.accounts[ino/groupInodes] = group
	}
	return &group[ino%groupInodes]
}

func (d *Dir) take(a *account) {
	d.Size, d.Held, *a = d.Size+a.size, d.Held+max(0, a.held), account{}
}

func (s *survey) addDir(d *Dir) {
	s.dirs, s.byInode[d.ino] = append(s.dirs, d), d
	d.take(s.account(d.ino))
}

// findRemoved lists the known directories that changed after a snapshot, as that snapshot has them.
func (s *survey) findRemoved(ctx context.Context, snapshot, next blockstore.View) error {
	var changed []*Dir
	if err := s.store.InodeChanges(ctx, snapshot, next, func(c blockstore.Change) error {
		for _, ino := range logical.InodesIn(c.Span(), c.Written) {
			if d := s.byInode[ino]; d != nil {
				changed = append(changed, d)
			}
		}
		return nil
	}); err != nil {
		return err
	}
	return s.walk(ctx, snapshot, changed, true)
}

// listing is the entries of one directory.
type listing struct {
	dir     *Dir
	files   []uint64
	subdirs []layout.Entry
}

func (l *listing) add(e layout.Entry) error {
	if e.Type == syscall.S_IFDIR {
		l.subdirs = append(l.subdirs, e)
	} else {
		l.files = append(l.files, e.Ino)
	}
	return nil
}

// walk lists directories level by level. past says that the view is not the current one.
func (s *survey) walk(ctx context.Context, v blockstore.View, level []*Dir, past bool) error {
	for len(level) > 0 {
		known := len(s.dirs)
		err := flow.Pipeline(ctx, func(_ context.Context, emit func([]*Dir) error) error {
			for dirs := range slices.Chunk(level, min(dirsAtOnce, 1+len(level)/dirsAtOnce)) {
				if err := emit(dirs); err != nil {
					return err
				}
			}
			return nil
		}, func(ctx context.Context, dirs []*Dir) ([]listing, error) {
			return list(ctx, s.store.Tree(v), dirs)
		}, func(_ context.Context, listings []listing) error {
			for _, l := range listings {
				s.add(l, past)
			}
			return nil
		})
		if err != nil {
			return err
		}
		level = s.dirs[known:]
	}
	return nil
}

// add gives a directory the accounts of its entries. Of past entries it leaves out those that now exist elsewhere.
func (s *survey) add(l listing, past bool) {
	for _, ino := range l.files {
		if a := s.account(ino); past == (a.size == 0) {
			l.dir.Files += min(1, a.size)
			l.dir.take(a)
		}
	}
	for _, e := range l.subdirs {
		if s.byInode[e.Ino] == nil && past == (s.account(e.Ino).size == 0) {
			s.addDir(&Dir{Name: e.Name, Parent: l.dir, Depth: l.dir.Depth + 1, Removed: past, ino: e.Ino})
		}
	}
}

// list gives a directory that the view lacks an empty listing.
func list(ctx context.Context, tree fstree.Tree, dirs []*Dir) ([]listing, error) {
	inos, listings := make([]uint64, len(dirs)), make([]listing, len(dirs))
	for i, d := range dirs {
		inos[i], listings[i].dir = d.ino, d
	}
	inodes, err := tree.Inodes(ctx, inos)
	for i, in := range inodes {
		if in == nil || !in.IsDir() || in.Nlink == 0 {
			continue
		}
		if err := tree.Each(ctx, in, listings[i].add); err != nil {
			return nil, err
		}
	}
	return listings, err
}
