package router

import (
	"context"
	"slices"
	"syscall"
	"time"

	"dfs/blockstore"
	"dfs/fileserver/snapview"
	"dfs/fs"
	"dfs/fuse/activity"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/bytime"
)

// The nodes of the virtual tree.
const (
	treeNode      fs.Ino = treeBranch<<branchShift | 1
	snapshotsNode fs.Ino = treeBranch<<branchShift | 2
	statsNode     fs.Ino = treeBranch<<branchShift | 3
	// AccessLogNode is the node id of the access log.
	AccessLogNode fs.Ino = treeBranch<<branchShift | 4
	byTimeNode    fs.Ino = treeBranch<<branchShift | 5
)

// The cookies of a virtual directory. The entries of treeEntries and the snapshots' log indexes follow cookieDotDot.
const (
	cookieDot = iota + 1
	cookieDotDot
)

// treeEntries are the entries of the virtual tree's top directory.
var treeEntries = []fs.DirEntry{
	{Name: "accesslog", Ino: AccessLogNode, Type: syscall.S_IFREG, Cookie: cookieDotDot + 1},
	{Name: "snapshots", Ino: snapshotsNode, Type: syscall.S_IFDIR, Cookie: cookieDotDot + 2},
	{Name: "stats", Ino: statsNode, Type: syscall.S_IFREG, Cookie: cookieDotDot + 3},
	{Name: bytime.Dir, Ino: byTimeNode, Type: syscall.S_IFDIR, Cookie: cookieDotDot + 4},
}

// tree is the file system of the virtual directories and files. The kernel may cache nothing of them.
// The handle of a directory is the lower part of its node id.
type tree struct {
	snapview.ReadOnly
	*virtualFiles
	snapshots *snapshots
	made      time.Time
}

var _ fs.FileSystem = tree{}

func newTree(s *snapshots, m *activity.Monitor) tree {
	if m == nil {
		m = activity.NewMonitor()
	}
	return tree{virtualFiles: &virtualFiles{monitor: m, open: map[fs.Handle]openFile{}}, snapshots: s, made: time.Now()}
}

func parentOf(dir fs.Ino) fs.Ino {
	if dir == treeNode {
		return fs.RootIno
	}
	return treeNode
}

func (t tree) GetAttr(_ context.Context, _ *fs.Caller, node fs.Ino) (fs.Entry, error) {
	mode := uint32(syscall.S_IFDIR | 0o555)
	switch node {
	case statsNode:
		mode = syscall.S_IFREG | 0o444
	case AccessLogNode:
		mode = syscall.S_IFREG | 0o400
	}
	// A link count of 1 tells programs such as find that the subdirectories are not counted.
	return fs.Entry{Attr: fs.Attr{Ino: node, Mode: mode, Nlink: 1,
		Atime: t.made, Mtime: t.made, Ctime: t.made, Btime: t.made}}, nil
}

func (t tree) Lookup(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	if holdsSnapshots(dir) {
		e, err := t.lookupSnapshot(ctx, c, dir, name)
		if errors.Is(err, errors.KindStale) { // it was removed just now
			err = errors.Of(errors.KindNotExist)
		}
		return e, err
	}
	if i := slices.IndexFunc(treeEntries, func(d fs.DirEntry) bool { return d.Name == name }); i >= 0 {
		return t.GetAttr(ctx, c, treeEntries[i].Ino)
	}
	return fs.Entry{}, errors.Of(errors.KindNotExist)
}

func holdsSnapshots(dir fs.Ino) bool { return dir == snapshotsNode || dir == byTimeNode }

// snapshotsIn returns the snapshots with the names that they have in dir.
func (t tree) snapshotsIn(ctx context.Context, dir fs.Ino) ([]blockstore.Snapshot, error) {
	list, err := t.snapshots.list(ctx)
	if dir == byTimeNode {
		list = slices.Clone(list)
		names := bytime.Namer{}
		for i, s := range list {
			list[i].Name = names.Next(s.Time)
		}
	}
	return list, err
}

func (t tree) lookupSnapshot(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	list, err := t.snapshotsIn(ctx, dir)
	if err != nil {
		return fs.Entry{}, err
	}
	var b *branch
	if i := slices.IndexFunc(list, func(s blockstore.Snapshot) bool { return s.Name == name }); i >= 0 {
		if b, err = t.snapshots.open(ctx, place{dir, list[i].View}); err != nil {
			return fs.Entry{}, err
		}
	}
	if b == nil {
		return fs.Entry{}, errors.Of(errors.KindNotExist)
	}
	e, err := b.entry(b.files.GetAttr(ctx, c, b.root))
	return fs.Entry{Attr: e.Attr}, err
}

func (t tree) OpenDir(_ context.Context, _ *fs.Caller, dir fs.Ino) (fs.Handle, error) {
	return fs.Handle(dir & innerMask), nil
}

func (t tree) ReadDir(ctx context.Context, h fs.Handle, cookie uint64, _ bool, yield func(fs.DirEntry) bool) error {
	dir := fs.Ino(h) | treeBranch<<branchShift
	fixed := []fs.DirEntry{
		{Name: ".", Ino: dir, Type: syscall.S_IFDIR, Cookie: cookieDot},
		{Name: "..", Ino: parentOf(dir), Type: syscall.S_IFDIR, Cookie: cookieDotDot},
	}
	if dir == treeNode {
		fixed = append(fixed, treeEntries...)
	}
	for _, d := range fixed {
		if d.Cookie > cookie && !yield(d) {
			return nil
		}
	}
	if holdsSnapshots(dir) {
		return t.listSnapshots(ctx, dir, cookie, yield)
	}
	return nil
}

func (t tree) listSnapshots(ctx context.Context, dir fs.Ino, cookie uint64, yield func(fs.DirEntry) bool) error {
	list, err := t.snapshotsIn(ctx, dir)
	for _, s := range list {
		at := cookieDotDot + uint64(s.View)
		if at <= cookie {
			continue
		}
		switch b, err := t.snapshots.open(ctx, place{dir, s.View}); {
		case err != nil && !errors.Is(err, errors.KindStale):
			return err
		case b != nil && !yield(fs.DirEntry{Name: s.Name, Ino: b.node(b.root), Type: syscall.S_IFDIR, Cookie: at}):
			return nil
		}
	}
	return err
}

func (tree) Access(_ context.Context, c *fs.Caller, node fs.Ino, mask uint32) error {
	return mayUse(c, node, mask)
}

func (tree) Readlink(context.Context, *fs.Caller, fs.Ino) (string, error) {
	return "", errors.Of(errors.KindInvalid)
}

func (tree) GetXattr(context.Context, *fs.Caller, fs.Ino, string) ([]byte, error) {
	return nil, errors.Of(errors.KindNoAttr)
}

func (tree) ListXattr(context.Context, *fs.Caller, fs.Ino) ([]string, error) { return nil, nil }

func (tree) ReleaseDir(context.Context, fs.Handle) error { return nil }
