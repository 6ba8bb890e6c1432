// Package diff lists the paths that differ between two snapshots.
//
// Every change of a file rewrites its inode, so the changed blocks of the inode table name the changed files. An inode
// does not record its names, so finding the paths takes a walk of all directories. The package reads no file data.
package diff

import (
	"cmp"
	"context"
	stderrors "errors"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// batchSize is the number of names whose inodes are read together.
const batchSize = 256

// Kind is what happened to a path.
type Kind string

// The kinds of difference.
const (
	Added   Kind = "added"
	Removed Kind = "removed"
	Changed Kind = "changed"
)

// Difference is one path that differs.
type Difference struct {
	Kind Kind
	Path string // from the root, starting with a slash
	Type uint32 // the S_IFMT bits of the mode
}

// Visitor gets a path in two snapshots. Inode is set for a directory, and for a file that both sides have.
type Visitor func(path string, s [2]fsimage.File) error

// ErrSkipDir is what a Visitor returns to leave out all below a path.
var ErrSkipDir = stderrors.New("skip this directory")

// Differ compares two snapshots. It is not safe for concurrent use.
type Differ struct {
	trees         [2]fsimage.Image
	touched       []uint64 // ascending: the inodes whose blocks differ
	visit         Visitor
	loadsReplaced bool // a file that has taken another's name is read, and so is that other one
}

// Options describes a Diff.
type Options struct {
	Path string // limits the list; "" is the root
	// SameContents compares a file of each snapshot. They have the same type, size and mtime.
	SameContents func(ctx context.Context, from, to *layout.Inode) (bool, error)
}

// Diff calls yield for what leads from one snapshot to another, in either direction of time. The order is depth first,
// with the names of a directory sorted.
//
// A path is changed if its mode, owner or extended attributes differ, and a file also if its mtime or contents do.
// Another ctime or inode is no change. A rename shows as a removal and an addition.
func Diff(ctx context.Context, r blockstore.SnapshotReader, from, to blockstore.View, opt Options,
	yield func(Difference) error,
) error {
	d, err := New(ctx, r, from, to)
	if err != nil {
		return err
	}
	d.loadsReplaced = true
	top := path.Join("/", opt.Path)
	sides, err := d.resolve(ctx, top)
	if err != nil || len(d.touched) == 0 {
		return err
	}
	return d.Walk(ctx, top, sides, func(path string, s [2]fsimage.File) error {
		kind, err := d.kindOf(ctx, s, opt)
		if kind == "" {
			return err
		}
		return yield(Difference{Kind: kind, Path: path, Type: cmp.Or(s[0].Entry.Type, s[1].Entry.Type)})
	})
}

func (d *Differ) resolve(ctx context.Context, top string) (sides [2]fsimage.File, _ error) {
	for i, t := range d.trees {
		root, err := t.Root(ctx, nil)
		if err != nil {
			return sides, err
		}
		if way, err := t.Resolve(ctx, root, top); err == nil {
			sides[i] = way.Last()
		} else if !fsimage.IsAbsent(err) {
			return sides, err
		}
	}
	if sides[0].Inode == nil && sides[1].Inode == nil && top != "/" {
		return sides, errors.New(errors.KindNotExist, "neither side has %q", top)
	}
	return sides, nil
}

// Walk visits a path, every directory below it, and each other file that may differ, in the order of Diff. A path whose
// type has changed is visited twice, with one side each time.
func (d *Differ) Walk(ctx context.Context, path string, s [2]fsimage.File, visit Visitor) error {
	d.visit = visit
	return d.compare(ctx, strings.TrimSuffix(path, "/"), s)
}

// New finds the inodes that differ between two snapshots.
func New(ctx context.Context, r blockstore.SnapshotReader, from, to blockstore.View) (d *Differ, err error) {
	d = &Differ{trees: [2]fsimage.Image{fsimage.OfCluster(r.At(from), 0), fsimage.OfCluster(r.At(to), 0)}}
	if from != to {
		d.touched, err = touchedInodes(ctx, r, min(from, to), max(from, to))
	}
	return d, err
}

func touchedInodes(ctx context.Context, r blockstore.SnapshotReader, older, newer blockstore.View) (inos []uint64, err error) {
	err = logical.Store{Reader: r}.InodeChanges(ctx, older, newer, func(c blockstore.Change) error {
		inos = append(inos, logical.InodesIn(c.Span(), c.Written)...)
		inos = append(inos, logical.InodesIn(c.Span(), c.Trimmed)...)
		return nil
	})
	slices.Sort(inos)
	return inos, err
}

// Touched returns the inodes that may differ, in ascending order. The caller must not change the list.
func (d *Differ) Touched() []uint64 { return d.touched }

func (d *Differ) isTouched(ino uint64) bool {
	_, found := slices.BinarySearch(d.touched, ino)
	return found
}

// compare visits one path and everything below it.
func (d *Differ) compare(ctx context.Context, path string, s [2]fsimage.File) error {
	old, now := s[0].Entry, s[1].Entry
	if old.Ino == 0 && now.Ino == 0 {
		return nil
	}
	if old.Ino != 0 && now.Ino != 0 && old.Type != now.Type {
		if err := d.compare(ctx, path, [2]fsimage.File{s[0], {}}); err != nil {
			return err
		}
		return d.compare(ctx, path, [2]fsimage.File{{}, s[1]})
	}
	if err := d.visit(cmp.Or(path, "/"), s); stderrors.Is(err, ErrSkipDir) {
		return nil
	} else if err != nil || cmp.Or(old.Type, now.Type) != syscall.S_IFDIR {
		return err
	}
	return d.compareDirs(ctx, path, [2]*layout.Inode{s[0].Inode, s[1].Inode})
}

// kindOf returns "" for a path that has not changed.
func (d *Differ) kindOf(ctx context.Context, s [2]fsimage.File, opt Options) (Kind, error) {
	switch {
	case s[0].Entry.Ino == 0:
		return Added, nil
	case s[1].Entry.Ino == 0:
		return Removed, nil
	}
	if changed, err := d.changed(ctx, s, opt); err != nil || !changed {
		return "", err
	}
	return Changed, nil
}

// changed compares two files of one type.
func (d *Differ) changed(ctx context.Context, s [2]fsimage.File, opt Options) (bool, error) {
	old, now := s[0].Inode, s[1].Inode
	switch {
	case old == now:
		return false, nil
	case !old.IsDir() && (old.Mtime != now.Mtime || old.Size != now.Size):
		return true, nil
	case !old.IsDir() && old.Ino == now.Ino && old.Ctime == now.Ctime:
		return false, nil
	case old.Mode != now.Mode || old.UID != now.UID || old.GID != now.GID:
		return true, nil
	case !slices.Equal(sortedXattrNames(old), sortedXattrNames(now)): // no value needs to be readable
		return true, nil
	}
	values := [2]map[string]string{{}, {}}
	for i, t := range d.trees {
		for x, err := range t.Xattrs(ctx, s[i].Inode) {
			if err != nil {
				return false, err
			}
			values[i][x.Name] = string(x.Value)
		}
	}
	if same := maps.Equal(values[0], values[1]); !same || old.IsDir() {
		return !same, nil
	}
	same, err := opt.SameContents(ctx, old, now)
	return !same, err
}

func sortedXattrNames(in *layout.Inode) []string {
	return slices.Sorted(slices.Values(in.XattrNames()))
}

// compareDirs compares the names of two directories. Either may be nil.
func (d *Differ) compareDirs(ctx context.Context, path string, dirs [2]*layout.Inode) error {
	var lists [2][]layout.Entry
	for i, dir := range dirs {
		if i == 1 && dir == dirs[0] {
			lists[1] = lists[0]
		} else if dir != nil {
			if err := d.trees[i].List(ctx, dir)(func(e layout.Entry) error {
				lists[i] = append(lists[i], e)
				return nil
			}); err != nil {
				return err
			}
			slices.SortFunc(lists[i], func(a, b layout.Entry) int { return cmp.Compare(a.Name, b.Name) })
		}
	}
	for batch := range slices.Chunk(d.candidates(lists), batchSize) {
		if err := d.load(ctx, dirs, batch); err != nil {
			return err
		}
		for _, s := range batch {
			if err := d.compare(ctx, path+"/"+cmp.Or(s[0].Entry.Name, s[1].Entry.Name), s); err != nil {
				return err
			}
		}
	}
	return nil
}

// candidates pairs sorted entries by name, and leaves out the files that cannot differ.
func (d *Differ) candidates(lists [2][]layout.Entry) (pairs [][2]fsimage.File) {
	for old, now := lists[0], lists[1]; len(old)+len(now) > 0; {
		var s [2]fsimage.File
		takeOld := len(now) == 0 || len(old) > 0 && old[0].Name <= now[0].Name
		takeNow := len(old) == 0 || len(now) > 0 && now[0].Name <= old[0].Name
		if takeOld {
			s[0].Entry, old = old[0], old[1:]
		}
		if takeNow {
			s[1].Entry, now = now[0], now[1:]
		}
		if e := s[0].Entry; e.Ino != s[1].Entry.Ino || e.Type == syscall.S_IFDIR || d.isTouched(e.Ino) {
			pairs = append(pairs, s)
		}
	}
	return pairs
}

// load reads the inodes of directories, and of files that both sides have. An untouched inode is read once and shared.
func (d *Differ) load(ctx context.Context, dirs [2]*layout.Inode, pairs [][2]fsimage.File) error {
	for i, t := range d.trees {
		var entries []layout.Entry
		var wanting []*fsimage.File
		for p := range pairs {
			s := &pairs[p]
			e, same := s[i].Entry, s[0].Entry.Ino == s[1].Entry.Ino
			isReplaced := !same && s[0].Entry.Type == s[1].Entry.Type
			if i == 1 && same && !d.isTouched(e.Ino) {
				s[1].Inode = s[0].Inode
			} else if same || e.Type == syscall.S_IFDIR || isReplaced && d.loadsReplaced {
				entries, wanting = append(entries, e), append(wanting, &s[i])
			}
		}
		inodes, err := t.Children(ctx, dirs[i], entries)
		if err != nil {
			return err
		}
		for k, s := range wanting {
			s.Inode = inodes[k]
		}
	}
	return nil
}
