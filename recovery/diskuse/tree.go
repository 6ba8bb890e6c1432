package diskuse

import (
	"context"
	"path"
	"slices"
	"syscall"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
)

const (
	dirsAtOnce    = 32      // whose inodes are read together
	backlogInodes = 1 << 15 // whose accounts are loaded together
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

// survey is one count of a tree.
type survey struct {
	store    logical.Store
	accounts *accounts
	dirs     []*Dir // parents first
	byInode  map[uint64]*Dir
}

// Directories returns the directory top, followed by all below it. now is as for Freed. A file with several names
// counts once. A removed file counts in its directory of the newest snapshot that has it.
func Directories(ctx context.Context, store logical.Store, top string, now blockstore.View) ([]*Dir, error) {
	first, err := resolve(ctx, withoutPool(store).Image(now), path.Clean("/"+top))
	if err != nil {
		return nil, err
	}
	views, err := history(ctx, store, now)
	if err != nil {
		return nil, err
	}
	as := newAccounts(store, views)
	if first.ino == layout.RootIno { // one walk of the map costs less than a search for each inode
		if err := as.loadAll(ctx); err != nil {
			return nil, err
		}
	}
	return countTree(ctx, as, *first, views)
}

// withoutPool suits directories and the superblock, which are never pooled.
func withoutPool(s logical.Store) logical.Store { return logical.Store{Reader: s.Reader} }

func countTree(ctx context.Context, as *accounts, top Dir, views []blockstore.View) ([]*Dir, error) {
	if err := as.load(ctx, []uint64{top.ino}); err != nil {
		return nil, err
	}
	s := survey{store: withoutPool(as.store), accounts: as, byInode: map[uint64]*Dir{}}
	s.addDir(&top)
	err := s.walk(ctx, as.now, []*Dir{&top}, false)
	for i := len(views) - 2; i > 0 && err == nil; i-- {
		err = s.findRemoved(ctx, views[i])
	}
	for _, d := range slices.Backward(s.dirs[1:]) {
		d.Parent.Size += d.Size
		d.Parent.Held += d.Held
		d.Parent.Files += d.Files
	}
	return s.dirs, err
}

func resolve(ctx context.Context, tree fsimage.Image, top string) (*Dir, error) {
	root, err := tree.Root(ctx,
		errors.New(errors.KindNotExist, "the cluster has no file system yet; the first mount creates it"))
	if err != nil {
		return nil, err
	}
	way, err := tree.Resolve(ctx, root, top)
	switch last := way.Last(); {
	case errors.Is(err, errors.KindNotExist):
		return nil, errors.New(errors.KindNotExist,
			"there is no %q; give a path from the root of the file system, without the mount point", top)
	case !last.IsDir():
		return nil, errors.New(errors.KindNotDir, "%q is not a directory", last.Entry.Name)
	case err != nil:
		return nil, err
	}
	return &Dir{Name: top, ino: way.Last().Entry.Ino}, nil
}

func (d *Dir) take(a *account) {
	d.Size, d.Held, *a = d.Size+a.size, d.Held+max(0, a.held), account{}
}

func (s *survey) addDir(d *Dir) {
	s.dirs, s.byInode[d.ino] = append(s.dirs, d), d
	d.take(s.accounts.of(d.ino))
}

// findRemoved lists the known directories that changed after a snapshot, as that snapshot has them.
func (s *survey) findRemoved(ctx context.Context, snapshot blockstore.View) error {
	var changed []*Dir
	for _, ino := range s.accounts.writtenAfter(snapshot) {
		if d := s.byInode[ino]; d != nil {
			changed = append(changed, d)
		}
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
		var waiting backlog
		batches := slices.Collect(slices.Chunk(level, min(dirsAtOnce, 1+len(level)/dirsAtOnce)))
		err := flow.Pipeline(ctx, flow.Each(batches), func(ctx context.Context, dirs []*Dir) ([]listing, error) {
			return list(ctx, s.store.Image(v), dirs)
		}, func(ctx context.Context, listings []listing) error {
			waiting.add(listings)
			if len(waiting.inos) < backlogInodes {
				return nil
			}
			return s.flush(ctx, &waiting, past)
		})
		if err != nil {
			return err
		}
		if err := s.flush(ctx, &waiting, past); err != nil {
			return err
		}
		level = s.dirs[known:]
	}
	return nil
}

// backlog is listings that wait for the accounts of their entries.
type backlog struct {
	listings []listing
	inos     []uint64
}

func (b *backlog) add(listings []listing) {
	b.listings = append(b.listings, listings...)
	for _, l := range listings {
		b.inos = append(b.inos, l.files...)
		for _, e := range l.subdirs {
			b.inos = append(b.inos, e.Ino)
		}
	}
}

func (s *survey) flush(ctx context.Context, b *backlog, past bool) error {
	if err := s.accounts.load(ctx, b.inos); err != nil {
		return err
	}
	for _, l := range b.listings {
		s.add(l, past)
	}
	*b = backlog{}
	return nil
}

// add gives a directory the accounts of its entries. Of past entries it leaves out those that now exist elsewhere.
func (s *survey) add(l listing, past bool) {
	for _, ino := range l.files {
		if a := s.accounts.of(ino); past == (a.size == 0) {
			l.dir.Files += min(1, a.size)
			l.dir.take(a)
		}
	}
	for _, e := range l.subdirs {
		if s.byInode[e.Ino] == nil && past == (s.accounts.of(e.Ino).size == 0) {
			s.addDir(&Dir{Name: e.Name, Parent: l.dir, Depth: l.dir.Depth + 1, Removed: past, ino: e.Ino})
		}
	}
}

// list gives a directory that the view lacks an empty listing.
func list(ctx context.Context, tree fsimage.Image, dirs []*Dir) ([]listing, error) {
	inos, listings := make([]uint64, len(dirs)), make([]listing, len(dirs))
	for i, d := range dirs {
		inos[i], listings[i].dir = d.ino, d
	}
	inodes, err := tree.Inodes(ctx, inos)
	for i, in := range inodes {
		if in == nil || !in.IsDir() || in.Nlink == 0 {
			continue
		}
		if err := tree.List(ctx, in)(listings[i].add); err != nil {
			return nil, err
		}
	}
	return listings, err
}
