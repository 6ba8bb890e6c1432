package router

import (
	"cmp"
	"context"
	"time"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// The calls that make or use a handle, and those about the whole file system.

// Open implements fs.FileSystem.
func (r *Router) Open(ctx context.Context, c *fs.Caller, node fs.Ino, flags uint32) (fs.Handle, fs.OpenInfo, error) {
	b, ino, err := r.route(node)
	if err != nil {
		return 0, fs.OpenInfo{}, err
	}
	h, info, err := b.files.Open(ctx, c, ino, flags)
	return b.opened(h), info, err
}

// Create implements fs.FileSystem.
func (r *Router) Create(ctx context.Context, c *fs.Caller, dir fs.Ino, name string, mode, flags uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	dir, err := r.writable(dir)
	if err != nil {
		return fs.Entry{}, 0, fs.OpenInfo{}, err
	}
	e, h, info, err := r.live.files.Create(ctx, c, dir, name, mode, flags)
	e, err = r.live.entry(e, err)
	return e, h, info, err
}

// Tmpfile implements fs.FileSystem.
func (r *Router) Tmpfile(ctx context.Context, c *fs.Caller, dir fs.Ino, mode, flags uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	dir, err := r.writable(dir)
	if err != nil {
		return fs.Entry{}, 0, fs.OpenInfo{}, err
	}
	e, h, info, err := r.live.files.Tmpfile(ctx, c, dir, mode, flags)
	e, err = r.live.entry(e, err)
	return e, h, info, err
}

// OpenDir implements fs.FileSystem.
func (r *Router) OpenDir(ctx context.Context, c *fs.Caller, node fs.Ino) (fs.Handle, error) {
	b, ino, err := r.route(node)
	if err != nil {
		return 0, err
	}
	if node == fs.RootIno && ino != fs.RootIno {
		b = &r.top
	}
	h, err := b.files.OpenDir(ctx, c, ino)
	return b.opened(h), err
}

// ReadDir implements fs.FileSystem.
func (r *Router) ReadDir(ctx context.Context, h fs.Handle, cookie uint64, plus bool, yield func(fs.DirEntry) bool) error {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return err
	}
	if b.prefix == 0 && b.root == fs.RootIno { // no number changes
		return b.files.ReadDir(ctx, h, cookie, plus, yield)
	}
	atTop := false
	return b.files.ReadDir(ctx, h, cookie, plus, func(d fs.DirEntry) bool {
		atTop = atTop || d.Name == "." && d.Ino == b.root
		if d.Ino = b.node(d.Ino); d.Name == ".." && atTop {
			d.Ino = b.parent
		}
		if d.Entry != nil {
			d.Entry.Attr.Ino = d.Ino
		}
		return yield(d)
	})
}

// Release implements fs.FileSystem.
func (r *Router) Release(ctx context.Context, h fs.Handle) error {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return err
	}
	defer b.closed()
	return b.files.Release(ctx, h)
}

// ReleaseDir implements fs.FileSystem.
func (r *Router) ReleaseDir(ctx context.Context, h fs.Handle) error {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return err
	}
	defer b.closed()
	return b.files.ReleaseDir(ctx, h)
}

// Read implements fs.FileSystem.
func (r *Router) Read(ctx context.Context, h fs.Handle, dst []byte, off uint64, opt fs.ReadOptions) (int, error) {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return 0, err
	}
	return b.files.Read(ctx, h, dst, off, opt)
}

// Write implements fs.FileSystem.
func (r *Router) Write(ctx context.Context, h fs.Handle, data []byte, off uint64, opt fs.WriteOptions) (uint64, error) {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return 0, err
	}
	return b.files.Write(ctx, h, data, off, opt)
}

// Allocate implements fs.FileSystem.
func (r *Router) Allocate(ctx context.Context, c *fs.Caller, h fs.Handle, off, length uint64, mode uint32) error {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return err
	}
	return b.files.Allocate(ctx, c, h, off, length, mode)
}

// Seek implements fs.FileSystem.
func (r *Router) Seek(ctx context.Context, h fs.Handle, off uint64, whence int) (uint64, error) {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return 0, err
	}
	return b.files.Seek(ctx, h, off, whence)
}

// Fsync implements fs.FileSystem.
func (r *Router) Fsync(ctx context.Context, h fs.Handle, dataOnly bool) error {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return err
	}
	return b.files.Fsync(ctx, h, dataOnly)
}

// FsyncDir of the mount's root covers every earlier change, also when that root is a subdirectory.
func (r *Router) FsyncDir(ctx context.Context, h fs.Handle) error {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return err
	}
	if b == &r.top {
		return cmp.Or(b.files.FsyncDir(ctx, h), r.source.SyncMount(ctx))
	}
	return b.files.FsyncDir(ctx, h)
}

// Flush implements fs.FileSystem.
func (r *Router) Flush(ctx context.Context, h fs.Handle, owner uint64) error {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return err
	}
	return b.files.Flush(ctx, h, owner)
}

// TestLock implements fs.FileSystem.
func (r *Router) TestLock(ctx context.Context, h fs.Handle, l fs.FileLock) (fs.FileLock, error) {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return fs.FileLock{}, err
	}
	return b.files.TestLock(ctx, h, l)
}

// SetLock implements fs.FileSystem.
func (r *Router) SetLock(ctx context.Context, h fs.Handle, l fs.FileLock, wait bool) error {
	b, h, err := r.routeHandle(h)
	if err != nil {
		return err
	}
	return b.files.SetLock(ctx, h, l, wait)
}

// CopyRange implements fs.FileSystem. After KindCrossDevice the kernel copies by reading and writing.
func (r *Router) CopyRange(ctx context.Context, c *fs.Caller, from fs.Handle, fromOff uint64,
	to fs.Handle, toOff, length uint64) (uint64, error) {
	if from > innerMask || to > innerMask {
		return 0, errors.Of(errors.KindCrossDevice)
	}
	return r.live.files.CopyRange(ctx, c, from, fromOff, to, toOff, length)
}

// StatFS implements fs.FileSystem.
func (r *Router) StatFS(ctx context.Context) (fs.StatFS, error) { return r.live.files.StatFS(ctx) }

// SyncAll implements fs.FileSystem.
func (r *Router) SyncAll(ctx context.Context) error { return r.live.files.SyncAll(ctx) }

// LeaseLeft implements fs.FileSystem.
func (r *Router) LeaseLeft() time.Duration { return r.live.files.LeaseLeft() }
