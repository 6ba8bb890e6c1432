package posixclient

import (
	"io"
	"math"
	"os"
	"slices"
	"syscall"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/vocab/bytime"
	"dfs/internal/wire/filepb"
)

// The virtual tree /.dfs, as a mount has it (fileserver/router). Paths are resolved in this package, so the tree is too.
// A Client's view says where the inode numbers of its requests belong.

// The views that are not snapshots. The view of a snapshot is its log index.
const (
	liveView    = 0
	virtualView = math.MaxUint64 // the directories above the snapshots; no request has this view
)

// The virtual directories.
const (
	treeName      = ".dfs"
	snapshotsName = "snapshots"

	treeIno      = 1
	snapshotsIno = 2
	byTimeIno    = 3
)

// node is a file that a path has led to, with the client of its view.
type node struct {
	*filepb.Attr
	c *Client
}

func (n node) virtual() bool { return n.c.view == virtualView }

func (n node) info(name string) fileInfo { return fileInfo{name, n.Attr, n.c.view} }

// shownIno is st_ino. Outside the live file system its upper bits are not 0. Together with st_dev it is unique.
func shownIno(view, ino uint64) uint64 {
	if view == liveView {
		return ino
	}
	return ino | (view%math.MaxUint16+1)<<fileconn.InoBits
}

// at returns a client whose requests name inodes of a view.
func (c *Client) at(view uint64) *Client {
	if c.view == view {
		return c
	}
	d := *c
	d.view = view
	return &d
}

// root returns the top directory in the client's view. Inode numbers are never reused, so one number serves all views.
func (c *Client) root() (node, error) {
	attr, err := c.getAttr(c.topIno())
	return node{attr, c}, err
}

func virtualAttr(ino uint64) *filepb.Attr {
	return &filepb.Attr{Ino: ino, Mode: syscall.S_IFDIR | 0o555, Nlink: 1}
}

func accessVirtual(mask uint32) error {
	const mayWrite = 2
	if mask&mayWrite != 0 {
		return errors.Of(errors.KindReadOnly)
	}
	return nil
}

// child looks a name up in the directory n. A real entry hides the virtual tree.
func (n node) child(name string) (node, error) {
	if n.virtual() {
		entries, err := n.c.virtualEntries(n.GetIno(), 0, name)
		if err != nil {
			return node{}, err
		}
		if len(entries) == 0 {
			return node{}, errors.Of(errors.KindNotExist)
		}
		return entries[0].node, nil
	}
	attr, err := n.c.lookup(n.GetIno(), name)
	if name == treeName && n.c.view == liveView && n.GetIno() == n.c.topIno() && errors.Is(err, errors.KindNotExist) {
		return node{virtualAttr(treeIno), n.c.at(virtualView)}, nil
	}
	return node{attr, n.c}, err
}

// leadsIntoTree reports whether path goes through a virtual directory of snapshots.
func (c *Client) leadsIntoTree(path string) bool {
	parts := slices.DeleteFunc(split(path), func(name string) bool { return name == "." })
	if len(parts) < 2 || parts[0] != treeName || (parts[1] != snapshotsName && parts[1] != bytime.Dir) {
		return false
	}
	n, err := c.walk(treeName, false)
	return err == nil && n.virtual()
}

// virtualEntry is an entry of a virtual directory. Cookies rise, and begin above 0.
type virtualEntry struct {
	node
	name   string
	cookie uint64
}

// virtualEntries returns the entries of a virtual directory after cookie. If only is not "", it returns that entry only.
func (c *Client) virtualEntries(dir, cookie uint64, only string) ([]virtualEntry, error) {
	wanted := func(name string, at uint64) bool { return at > cookie && (only == "" || only == name) }
	var entries []virtualEntry
	if dir == treeIno {
		if wanted(snapshotsName, 1) {
			entries = append(entries, virtualEntry{node{virtualAttr(snapshotsIno), c}, snapshotsName, 1})
		}
		if wanted(bytime.Dir, 2) {
			entries = append(entries, virtualEntry{node{virtualAttr(byTimeIno), c}, bytime.Dir, 2})
		}
		return entries, nil
	}
	snapshots, err := c.conn.Snapshots(c.ctx)
	names := bytime.Namer{}
	for _, s := range snapshots {
		name := string(s.GetName())
		if dir == byTimeIno {
			name = names.Next(time.Unix(s.GetTime().GetSeconds(), 0))
		}
		if !wanted(name, s.GetView()) {
			continue
		}
		switch top, err := c.at(s.GetView()).root(); {
		case err == nil:
			entries = append(entries, virtualEntry{top, name, s.GetView()})
		case errors.Is(err, errors.KindNotExist), errors.Is(err, errors.KindStale): // it lacks the subtree, or is removed
		case c.top != nil && errors.Is(err, errors.KindAccess): // the directory was out of the certificate's reach then
		default:
			return nil, err
		}
	}
	return entries, err
}

// readVirtualDir is ReadDir of a virtual directory. The caller holds f.position.
func (f *File) readVirtualDir(n int) ([]os.DirEntry, error) {
	entries, err := f.c.virtualEntries(f.open.Ino(), f.cookie, "")
	switch {
	case err != nil:
		return nil, pathError("readdir", f.path, err)
	case n > 0 && len(entries) == 0:
		return nil, io.EOF
	case n > 0:
		entries = entries[:min(n, len(entries))]
	}
	var list []os.DirEntry
	for _, e := range entries {
		list, f.cookie = append(list, dirEntry{e.info(e.name)}), e.cookie
	}
	return list, nil
}

// For dfs's own packages: ParentOf returns the attributes of a directory's parent, in the view of f. It needs the
// permission to search dir.
func (f *File) ParentOf(dir uint64) (*filepb.Attr, error) {
	if f.c.view == virtualView {
		return nil, pathError("lookup", f.path, errors.Of(errors.KindInvalid))
	}
	attr, err := f.c.lookup(dir, "..")
	return attr, pathError("lookup", f.path, err)
}
