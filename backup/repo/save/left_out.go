package save

import (
	"cmp"
	"context"
	"path"
	"slices"
	"syscall"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/vocab/leaveout"
	"dfs/wal"
)

// survey finds the files that a backup of a snapshot leaves out. Such a file is large, and has all its names in the
// listed folders, or in a trash whose info file says that they were there. A file that the previous backup has left out
// may have names in any trash, or none at all. Otherwise deleting a film would upload it. Such a file also stays left
// out while its inode is damaged. Whatever else damage hides from the survey is backed up.
type survey struct {
	store  logical.Store
	view   blockstore.View
	report flow.Reporter
	before archive.LeftOut // of the previous backup
	walked map[uint64]bool // directories
	names  []uint64        // the inode of each name of a regular file that the walks have counted, ascending
	// deleted is like names, for those that have moved from the listed folders to a trash.
	deleted []uint64
}

// folder is a directory that is yet to be listed.
type folder struct {
	path        string
	ino, parent uint64
	counts      bool // it is a listed folder or a trash, or lies in one
}

// largeFile is a regular file that is large enough to be left out.
type largeFile struct {
	ino, blocks uint64
	links       int
	isDamaged   bool // its inode is, so it has only its number
}

// findLeftOut returns what a backup of a snapshot leaves out, and notes the listed paths that are no folders.
func (r *run) findLeftOut(ctx context.Context, view blockstore.View, to flow.Reporter) (archive.LeftOut, error) {
	if len(r.LeaveOut) == 0 {
		return archive.LeftOut{}, nil
	}
	s := &survey{store: r.cluster.Logical(), view: view, report: to, walked: map[uint64]bool{}}
	if r.base != nil && r.base.Header.Cluster == r.cluster.ID {
		s.before = r.base.LeftOut
	}
	var tops []folder
	r.result.LeftOut.Missing = nil
	for _, p := range r.LeaveOut {
		top, found, err := s.resolve(ctx, p)
		if err != nil {
			return archive.LeftOut{}, err
		}
		if found {
			tops = append(tops, top)
		} else {
			r.result.LeftOut.Missing = append(r.result.LeftOut.Missing, p)
		}
	}
	if err := s.walk(ctx, tops); err != nil {
		return archive.LeftOut{}, err
	}
	if err := s.findDeleted(ctx, r.LeaveOut); err != nil {
		return archive.LeftOut{}, err
	}
	return s.find(ctx)
}

// checkListIsStated keeps a forgotten flag from uploading all that the newest backup has left out.
func (r *run) checkListIsStated() error {
	if r.base == nil || len(r.base.LeftOut.Inodes) == 0 || len(r.LeaveOut) > 0 || r.LeaveNothingOut {
		return nil
	}
	return errors.New(errors.KindInvalid, "backup %d leaves out %s. Name the folders again with --leave-out PATH, "+
		"or back up everything with --leave-nothing-out", r.newest.Number, r.base.LeftOut.Totals())
}

func (s *survey) lookUp(ctx context.Context, p string) (fsimage.File, error) {
	image := s.store.Image(s.view)
	root, err := image.Root(ctx, errors.New(errors.KindCorrupt, "there is no root directory"))
	if err != nil {
		return fsimage.File{}, err
	}
	way, err := image.Resolve(ctx, root, p)
	return way.Last(), err
}

func countedFolder(p string, dir *layout.Inode) folder {
	return folder{path: p, ino: dir.Ino, parent: dir.Parent, counts: true}
}

func (s *survey) resolve(ctx context.Context, p string) (_ folder, found bool, _ error) {
	switch file, err := s.lookUp(ctx, p); {
	case errors.Is(err, errors.KindCorrupt):
		s.report.Noticef("warning: nothing is left out for %q, because the way to it is damaged: %v", p, err)
	case fsimage.IsAbsent(err) || errors.Is(err, errors.KindNameTooLong):
		s.report.Noticef("warning: nothing is left out for %q, because it does not exist; was it renamed?", p)
	case err != nil:
		return folder{}, false, err
	case !file.IsDir():
		s.report.Noticef("warning: nothing is left out for %q, because it is not a folder", p)
	default:
		return countedFolder(p, file.Inode), true, nil
	}
	return folder{}, false, nil
}

func (s *survey) find(ctx context.Context) (list archive.LeftOut, _ error) {
	candidates := slices.Concat(s.names, s.deleted, s.before.Inodes)
	slices.Sort(candidates)
	files, err := s.largeAmong(ctx, slices.Compact(candidates))
	if err != nil {
		return list, err
	}
	files = slices.DeleteFunc(files, func(f largeFile) bool { return s.hasOtherNames(f) && !s.before.Has(f.ino) })
	if mayBeInTrash := slices.ContainsFunc(files, s.hasOtherNames); mayBeInTrash {
		s.deleted = nil // the walk counts all names in a trash
		if err := s.walk(ctx, []folder{{path: "/", ino: layout.RootIno}}); err != nil {
			return list, err
		}
		files = slices.DeleteFunc(files, s.hasOtherNames)
	}
	if len(files) > archive.LeftOutMax {
		s.report.Noticef("warning: a backup leaves out at most %d files, so %d more are backed up",
			archive.LeftOutMax, len(files)-archive.LeftOutMax)
		files = files[:archive.LeftOutMax]
	}
	var damaged archive.LeftOut
	for _, f := range files {
		list.Inodes = append(list.Inodes, f.ino)
		list.Blocks += f.blocks
		if f.isDamaged {
			damaged.Inodes = append(damaged.Inodes, f.ino)
		}
	}
	uncounted, err := s.countBlocks(ctx, damaged)
	list.Blocks += uncounted
	return list, err
}

// countBlocks does without the files' inodes.
func (s *survey) countBlocks(ctx context.Context, files archive.LeftOut) (blocks uint64, _ error) {
	if len(files.Inodes) == 0 {
		return 0, nil
	}
	store := s.store
	store.Wanted = files.Lacks
	store.Skip = func(wal.Span) error { return nil }
	err := store.Changes(ctx, 0, s.view, nil, func(c blockstore.Change) error {
		blocks += logical.CountBits(c.Written, 0, c.Span().Count)
		return nil
	})
	return blocks, err
}

// hasOtherNames reports whether the counted names of a file differ from its link count.
func (s *survey) hasOtherNames(f largeFile) bool {
	return !f.isDamaged && countNames(s.names, f.ino)+countNames(s.deleted, f.ino) != f.links
}

func countNames(names []uint64, ino uint64) int {
	first, _ := slices.BinarySearch(names, ino)
	end, _ := slices.BinarySearch(names, ino+1)
	return end - first
}

func (s *survey) largeAmong(ctx context.Context, inos []uint64) (all []largeFile, _ error) {
	batches := slices.Collect(slices.Chunk(inos, logical.ReadBlocksMax))
	read := func(ctx context.Context, inos []uint64) (files []largeFile, _ error) {
		inodes, damaged, err := s.store.InodesPastDamage(ctx, s.view, inos)
		for i, in := range inodes {
			if in != nil && in.IsRegular() && in.Size >= leaveout.FileBytesMin {
				files = append(files, largeFile{ino: in.Ino, blocks: fsimage.DataBlocks(in), links: int(in.Nlink)})
			} else if damaged[inos[i]] && s.before.Has(inos[i]) {
				files = append(files, largeFile{ino: inos[i], isDamaged: true})
			}
		}
		return files, err
	}
	err := flow.Pipeline(ctx, flow.Each(batches), read, func(_ context.Context, files []largeFile) error {
		all = append(all, files...)
		return nil
	})
	return all, err
}

// listing is what some directories hold.
type listing struct {
	folders []folder
	names   []uint64
	damaged []string
}

// walk lists some folders and all below them, one level at a time. It lists no directory twice.
func (s *survey) walk(ctx context.Context, level []folder) error {
	for len(level) > 0 {
		level = slices.DeleteFunc(level, func(f folder) bool { return !s.firstVisit(f) })
		slices.SortFunc(level, func(a, b folder) int { return cmp.Compare(a.ino, b.ino) })
		batches := slices.Collect(slices.Chunk(level, logical.ReadBlocksMax))
		level = nil
		err := flow.Pipeline(ctx, flow.Each(batches), s.list, func(_ context.Context, l listing) error {
			level = append(level, l.folders...)
			s.names = append(s.names, l.names...)
			for _, p := range l.damaged {
				s.report.Noticef("warning: the folder %q is damaged, so some of its files may not be left out", p)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	slices.Sort(s.names)
	return nil
}

func (s *survey) firstVisit(f folder) bool {
	walked := s.walked[f.ino]
	s.walked[f.ino] = true
	return !walked
}

func (s *survey) list(ctx context.Context, folders []folder) (l listing, _ error) {
	inos := make([]uint64, len(folders))
	for i, f := range folders {
		inos[i] = f.ino
	}
	inodes, _, err := s.store.InodesPastDamage(ctx, s.view, inos)
	if err != nil {
		return l, err
	}
	for i, in := range inodes {
		f := folders[i]
		err := errors.Of(errors.KindCorrupt)
		if belongsThere := in != nil && in.IsDir() && (in.Parent == f.parent || f.parent == 0); belongsThere {
			err = s.store.Image(s.view).List(ctx, in)(func(e layout.Entry) error {
				l.add(f, e)
				return nil
			})
		}
		if err != nil && !errors.Is(err, errors.KindCorrupt) {
			return l, err
		}
		if err != nil && f.counts {
			l.damaged = append(l.damaged, f.path)
		}
	}
	return l, nil
}

func (l *listing) add(in folder, e layout.Entry) {
	switch {
	case e.Type == syscall.S_IFDIR:
		l.folders = append(l.folders, folder{path.Join(in.path, e.Name), e.Ino, in.ino, in.counts || isTrash(e.Name)})
	case e.Type == syscall.S_IFREG && in.counts:
		l.names = append(l.names, e.Ino)
	}
}
