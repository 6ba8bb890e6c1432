package router

import (
	"cmp"
	"context"

	"dfs/fs"
	"dfs/internal/errors"
)

// server has the methods that package fuse looks for beyond fs.FileSystem; see fuse/optional.go.
type server interface {
	fs.KernelIO
	fs.NameHolder
	fs.KernelVoider
	fs.ShrinkWatcher
	Given(ctx context.Context, ino fs.Ino) error
	SyncMount(ctx context.Context) error
}

var (
	_ server = (*fs.Server)(nil)
	_ server = serverRouter{}
)

// ForKernel returns the router with the optional methods of its source. A thin client's source has none.
func (r *Router) ForKernel() fs.FileSystem {
	if s, ok := r.live.files.(server); ok {
		return serverRouter{r, s}
	}
	return r
}

// Given refuses a node id from a file handle (open_by_handle_at) unless the id is of the live file system. The numbers
// of the other branches last only while the kernel has their nodes.
func (r *Router) Given(_ context.Context, node fs.Ino) error {
	if node > innerMask {
		return errors.Of(errors.KindStale)
	}
	return nil
}

// serverRouter is a Router whose source is a file server in this process.
type serverRouter struct {
	*Router
	server server
}

func (r serverRouter) Given(ctx context.Context, node fs.Ino) error {
	if err := r.Router.Given(ctx, node); err != nil {
		return err
	}
	return r.server.Given(ctx, r.live.swap(node))
}

func (r serverRouter) ReadIO(ctx context.Context, h fs.Handle, dst []byte, off uint64, kind fs.IOKind) (int, error) {
	if h > innerMask {
		return r.Read(ctx, h, dst, off)
	}
	return r.server.ReadIO(ctx, h, dst, off, kind)
}

func (r serverRouter) WriteIO(ctx context.Context, h fs.Handle, data []byte, off uint64, kind fs.IOKind, killPriv, atEnd bool) (uint64, error) {
	if h > innerMask {
		return r.WriteAs(ctx, h, data, off, killPriv, atEnd)
	}
	return r.server.WriteIO(ctx, h, data, off, kind, killPriv, atEnd)
}

func (r serverRouter) HoldNames(ctx context.Context, dir, other fs.Ino) (release func(), err error) {
	if dir > innerMask || other > innerMask { // the rename will fail
		return func() {}, nil
	}
	return r.server.HoldNames(ctx, r.live.swap(dir), r.live.swap(other))
}

func (r serverRouter) Shrunk(node fs.Ino) bool {
	return node <= innerMask && r.server.Shrunk(r.live.swap(node))
}

func (r serverRouter) VoidKernel() { r.server.VoidKernel() }

func (r serverRouter) SyncMount(ctx context.Context) error { return r.server.SyncMount(ctx) }

// FsyncDir of the mount's root covers every earlier change, also when that root is a subdirectory.
func (r serverRouter) FsyncDir(ctx context.Context, h fs.Handle) error {
	err := r.Router.FsyncDir(ctx, h)
	if h>>branchShift == topBranch {
		err = cmp.Or(err, r.server.SyncMount(ctx))
	}
	return err
}
