// Package router joins what a mount shows into one fs.FileSystem: a directory of the live file system, and a virtual
// tree at its root that holds the snapshots, the mount's counters and its access log.
//
// # Node ids
//
// The upper 16 bits of a node id or a handle name a branch. The lower 48 bits belong to the branch's file system.
//
//	0           the live file system
//	1           the virtual directories and files (tree.go, files.go)
//	2..0xfffe   snapshots, numbered as this mount meets them (snapshots.go)
//	0xffff      handles of a mounted subdirectory itself; package fuse uses node ids of this branch
//
// The kernel's root is always node 1. So within a branch, the mounted directory and the file system's root swap their
// numbers. Invalidations must pass through Router.Node for that reason.
//
// A subdirectory is a convenience and not a security boundary: the file service confines clients. A server for
// others needs Options.SameDirectory and Router.CheckInside.
package router

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fuse/activity"
	"dfs/internal/base/errors"
)

// DefaultTree is the usual name of the virtual tree.
const DefaultTree = ".dfs"

const (
	branchShift = 48
	innerMask   = 1<<branchShift - 1

	liveBranch    = 0
	treeBranch    = 1
	firstSnapshot = 2
	lastSnapshot  = 0xfffe
	topBranch     = 0xffff
)

// Source is a file system with its snapshots.
type Source interface {
	fs.KernelFS
	// Snapshots lists them, oldest first. The list reflects every creation and removal that returned before the call.
	Snapshots(ctx context.Context) ([]blockstore.Snapshot, error)
	// At returns the read-only file system of a snapshot.
	At(v blockstore.View) fs.FileSystem
}

// Options says what a Router shows.
type Options struct {
	Subdir string     // the directory that becomes the root, as a clean absolute path; "" is "/"
	Tree   string     // the name of the virtual tree; "" leaves the tree out
	Owner  *fs.Caller // who resolves Subdir
	// SameDirectory makes the snapshots show the root directory under whatever name it had, not what was at Subdir.
	SameDirectory bool

	Monitor *activity.Monitor // what the virtual files show; nil: an idle mount
}

// Router implements fs.KernelFS. It is safe for concurrent use.
type Router struct {
	source          Source
	live, top, tree branch
	treeName        string
	snapshots       snapshots
}

var _ fs.KernelFS = (*Router)(nil)

// branch is one file system in the router's name space.
type branch struct {
	files  fs.FileSystem
	number uint64        // the upper bits of its handles
	prefix fs.Ino        // the upper bits of its node ids
	root   fs.Ino        // the inode that it shows at its top
	parent fs.Ino        // the node above its top
	opens  *atomic.Int64 // its handles; nil if they are not counted
}

// New resolves the subdirectory and returns a Router. Errors: KindNotExist, KindNotDir, KindAccess.
func New(ctx context.Context, source Source, o Options) (*Router, error) {
	root, err := resolve(ctx, source, o)
	if err != nil {
		return nil, err
	}
	r := &Router{source: source, treeName: o.Tree, live: branch{files: source, root: root, parent: fs.RootIno}}
	r.top = r.live
	r.top.number = topBranch
	r.snapshots.init(source, o)
	r.snapshots.liveRoot = root
	r.tree = branch{files: newTree(&r.snapshots, o.Monitor), number: treeBranch, root: fs.RootIno} // it uses whole node ids
	return r, nil
}

// Resolve returns the inode of the directory with a clean absolute path, as New does for Options.Subdir.
func Resolve(ctx context.Context, files fs.FileSystem, path string) (fs.Ino, error) {
	return resolve(ctx, files, Options{Subdir: path, Owner: &fs.Caller{}})
}

// resolve returns the inode of the subdirectory. It follows no symbolic link, whose target is a path on some client.
func resolve(ctx context.Context, files fs.FileSystem, o Options) (fs.Ino, error) {
	at, walked := fs.RootIno, ""
	for name := range strings.FieldsFuncSeq(o.Subdir, func(r rune) bool { return r == '/' }) {
		walked += "/" + name
		e, err := files.Lookup(ctx, o.Owner, at, name)
		switch kind := e.Attr.Mode & syscall.S_IFMT; {
		case errors.Is(err, errors.KindNotExist) && walked == "/"+o.Tree:
			return 0, errors.New(errors.KindNotExist, "%q exists only inside a mount: mount the root, then use mount --bind", walked)
		case errors.Is(err, errors.KindNotExist):
			return 0, errors.New(errors.KindNotExist, "the file system has no directory %q: make it with dfs mkdir -p", walked)
		case err != nil:
			return 0, errors.New(errors.KindOf(err), "looking up %q: %w", walked, err)
		case kind == syscall.S_IFLNK:
			return 0, errors.New(errors.KindNotDir, "%q is a symbolic link: name the directory that it leads to", walked)
		case kind != syscall.S_IFDIR:
			return 0, errors.New(errors.KindNotDir, "%q is not a directory", walked)
		}
		at = e.Attr.Ino
	}
	return at, nil
}

// Node returns the kernel's node id for an inode of the live file system.
func (r *Router) Node(ino fs.Ino) fs.Ino { return r.live.swap(ino) }

// SetKernel lets the router ask which nodes the kernel still has. Until then no branch number is reused.
func (r *Router) SetKernel(k Knower) { r.snapshots.setKernel(k) }

// Knower is the part of fs.Invalidator that a Router needs.
type Knower interface{ Knows(node fs.Ino) bool }

// swap exchanges the numbers of the branch's top and of its file system's root.
func (b *branch) swap(ino fs.Ino) fs.Ino {
	switch ino {
	case fs.RootIno:
		return b.root
	case b.root:
		return fs.RootIno
	}
	return ino
}

func (b *branch) node(ino fs.Ino) fs.Ino { return b.swap(ino) ^ b.prefix }

func (b *branch) entry(e fs.Entry, err error) (fs.Entry, error) {
	if err == nil {
		e.Attr.Ino = b.node(e.Attr.Ino)
	}
	return e, err
}

// opened returns the router's handle for a handle of the branch.
func (b *branch) opened(h fs.Handle) fs.Handle {
	if h == 0 {
		return 0
	}
	if b.opens != nil {
		b.opens.Add(1)
	}
	return h | fs.Handle(b.number<<branchShift)
}

func (b *branch) closed() {
	if b.opens != nil {
		b.opens.Add(-1)
	}
}

func (r *Router) branch(number uint64) (*branch, error) {
	switch number {
	case liveBranch:
		return &r.live, nil
	case treeBranch:
		return &r.tree, nil
	case topBranch:
		return &r.top, nil
	}
	return r.snapshots.branch(number)
}

// route returns the branch of a node, and the node's inode number there.
func (r *Router) route(node fs.Ino) (*branch, fs.Ino, error) {
	b, err := r.branch(uint64(node) >> branchShift)
	if err != nil {
		return nil, 0, err
	}
	return b, b.swap(node ^ b.prefix), nil
}

// routeHandle returns the branch of a handle, and the branch's own handle.
func (r *Router) routeHandle(h fs.Handle) (*branch, fs.Handle, error) {
	b, err := r.branch(uint64(h) >> branchShift)
	return b, h & innerMask, err
}

// writable returns the inode number of a node that is to be changed.
func (r *Router) writable(node fs.Ino) (fs.Ino, error) {
	if node > innerMask {
		return 0, errors.Of(errors.KindReadOnly)
	}
	return r.live.swap(node), nil
}
