package lost

import (
	"context"
	"slices"
	"strings"
	"syscall"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// way is the path of a file: names[i] is an entry of dirs[i], and dirs[0] is the root.
type way struct {
	dirs  []fs.Attr
	names []string
}

func (w way) dir() fs.Ino  { return w.dirs[len(w.dirs)-1].Ino }
func (w way) name() string { return w.names[len(w.names)-1] }

// locate returns the present path of a file. That of the check may be outdated, and is not exact for a name that is
// not UTF-8.
func (r *run) locate(ctx context.Context, f *file) (way, error) {
	if w, found, err := r.follow(ctx, f); found || err != nil {
		return w, err
	}
	open := map[fs.Ino]*file{}
	for _, f := range r.filesThat((*file).isOpen) {
		open[fs.Ino(f.Ino)] = f
	}
	if err := r.findPaths(ctx, fs.RootIno, "", open, map[fs.Ino]bool{}); err != nil {
		return way{}, err
	}
	w, found, err := r.follow(ctx, f)
	if !found && err == nil {
		err = errors.New(errors.KindNotExist, "no directory has a name for it; see dfs fsck, and repeat this command")
	}
	return w, err
}

// follow reports whether f.Path leads to f. It follows no symbolic link.
func (r *run) follow(ctx context.Context, f *file) (w way, found bool, _ error) {
	at := r.root
	for _, name := range strings.Split(f.Path, "/")[1:] {
		if at.Mode&syscall.S_IFMT != syscall.S_IFDIR || len(name) > layout.NameMax {
			return way{}, false, nil
		}
		w.dirs = append(w.dirs, at)
		w.names = append(w.names, name)
		e, err := r.Files.Lookup(ctx, superuser, at.Ino, name)
		if isGone(err) {
			return way{}, false, nil
		} else if err != nil {
			return way{}, false, err
		}
		at = e.Attr
	}
	return w, at.Ino == fs.Ino(f.Ino), nil
}

// findPaths sets the paths of the files below dir, and takes them out of wanted. One walk serves all of them, because
// a renamed directory outdates many paths at once.
func (r *run) findPaths(ctx context.Context, dir fs.Ino, path string, wanted map[fs.Ino]*file, above map[fs.Ino]bool,
) error {
	var subdirs []fs.DirEntry
	err := r.eachEntry(ctx, dir, func(e fs.DirEntry) {
		if f := wanted[e.Ino]; f != nil {
			f.Path = path + "/" + e.Name
			delete(wanted, e.Ino)
		} else if e.Type == syscall.S_IFDIR && e.Name != "." && e.Name != ".." {
			subdirs = append(subdirs, e)
		}
	})
	if err != nil && !isGone(err) && !fsimage.IsUnreadable(err) {
		return err
	}
	above[dir] = true // a damaged tree may have a loop
	defer delete(above, dir)
	for _, e := range subdirs {
		if len(wanted) == 0 || above[e.Ino] {
			continue
		}
		if err := r.findPaths(ctx, e.Ino, path+"/"+e.Name, wanted, above); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) eachEntry(ctx context.Context, dir fs.Ino, f func(fs.DirEntry)) error {
	h, err := r.Files.OpenDir(ctx, superuser, dir)
	if err != nil {
		return err
	}
	defer r.release(ctx, h)
	return r.Files.ReadDir(ctx, h, 0, false, func(e fs.DirEntry) bool {
		f(e)
		return true
	})
}

// atSameName returns what the backup has in the place of a file, or nil. It starts at the nearest directory that the
// backup has too, so it follows the renames of directories.
func (s *source) atSameName(ctx context.Context, w way) (*layout.Inode, error) {
	for i, dir := range slices.Backward(w.dirs) {
		in, err := s.inode(ctx, uint64(dir.Ino))
		if err != nil {
			return nil, err
		}
		if isSameFile(dir, in) {
			return s.descend(ctx, in, w.names[i:])
		}
	}
	return nil, nil
}

func (s *source) descend(ctx context.Context, dir *layout.Inode, names []string) (*layout.Inode, error) {
	found, err := s.tree.Resolve(ctx, dir, strings.Join(names, "/"))
	if fsimage.IsAbsent(err) {
		return nil, nil
	} else if err != nil {
		return nil, ofBackup(err)
	}
	return found.Last().Inode, nil
}
