package fuse

import (
	"context"

	"dfs/fs"
	"dfs/internal/base/compat"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// completeFS is all that a mount calls. No field is nil.
type completeFS struct {
	fs.FileSystem
	fs.KernelIO
	fs.NameHolder
	fs.KernelVoider
	fs.ShrinkWatcher
	inodeChecker
	mountSyncer
	quotaReporter
	endingSetter
}

// adaptFS adds a fallback for each method that f lacks.
func adaptFS(f fs.FileSystem) completeFS {
	b := basicFS{f}
	return completeFS{
		f, compat.Or[fs.KernelIO](f, b), compat.Or[fs.NameHolder](f, b), compat.Or[fs.KernelVoider](f, b),
		compat.Or[fs.ShrinkWatcher](f, b), compat.Or[inodeChecker](f, b), compat.Or[mountSyncer](f, b),
		compat.Or[quotaReporter](f, b), compat.Or[endingSetter](f, b),
	}
}

// basicFS holds no names and checks inode numbers in each call. Any of its files may have shrunk.
type basicFS struct{ fs.FileSystem }

func (basicFS) HoldNames(context.Context, fs.Ino, fs.Ino) (func(), error) { return nil, nil }
func (basicFS) VoidKernel()                                               {}
func (basicFS) Shrunk(fs.Ino) bool                                        { return true }
func (basicFS) Given(context.Context, fs.Ino) error                       { return nil }
func (basicFS) SetEnding(fs.Handle, feed.Ending)                          {}

// SyncMount makes Sync use an fsync of the root.
func (basicFS) SyncMount(context.Context) error { return errors.Of(errors.KindNotSupported) }

func (b basicFS) ReadIO(ctx context.Context, h fs.Handle, dst []byte, off uint64, _ fs.IOKind) (int, error) {
	return b.Read(ctx, h, dst, off)
}

func (b basicFS) WriteIO(ctx context.Context, h fs.Handle, data []byte, off uint64, _ fs.IOKind,
	killPriv, atEnd bool) (uint64, error) {
	return b.WriteAs(ctx, h, data, off, killPriv, atEnd)
}

type endingSetter interface{ SetEnding(fs.Handle, feed.Ending) }

// quotaReporter reports space within the quotas around an inode.
type quotaReporter interface {
	StatFSAt(ctx context.Context, c *fs.Caller, ino fs.Ino) (fs.StatFS, error)
}

func (b basicFS) StatFSAt(ctx context.Context, _ *fs.Caller, _ fs.Ino) (fs.StatFS, error) {
	return b.StatFS(ctx)
}
