package snapview

import (
	"context"
	"time"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// ReadOnly has the methods of fs.FileSystem that read nothing. A read-only file system embeds it and adds the rest.
type ReadOnly struct{}

func errReadOnly() error { return errors.Of(errors.KindReadOnly) }

// SetAttr fails with KindReadOnly.
func (ReadOnly) SetAttr(context.Context, *fs.Caller, fs.Ino, fs.Handle, fs.SetAttr) (fs.Entry, error) {
	return fs.Entry{}, errReadOnly()
}

// Mknod fails with KindReadOnly.
func (ReadOnly) Mknod(context.Context, *fs.Caller, fs.Ino, string, uint32, uint32) (fs.Entry, error) {
	return fs.Entry{}, errReadOnly()
}

// Mkdir fails with KindReadOnly.
func (ReadOnly) Mkdir(context.Context, *fs.Caller, fs.Ino, string, uint32) (fs.Entry, error) {
	return fs.Entry{}, errReadOnly()
}

// Symlink fails with KindReadOnly.
func (ReadOnly) Symlink(context.Context, *fs.Caller, fs.Ino, string, string) (fs.Entry, error) {
	return fs.Entry{}, errReadOnly()
}

// Link fails with KindReadOnly.
func (ReadOnly) Link(context.Context, *fs.Caller, fs.Ino, fs.Ino, string) (fs.Entry, error) {
	return fs.Entry{}, errReadOnly()
}

// Unlink fails with KindReadOnly.
func (ReadOnly) Unlink(context.Context, *fs.Caller, fs.Ino, string) error {
	return errReadOnly()
}

// Rmdir fails with KindReadOnly.
func (ReadOnly) Rmdir(context.Context, *fs.Caller, fs.Ino, string) error {
	return errReadOnly()
}

// Rename fails with KindReadOnly.
func (ReadOnly) Rename(context.Context, *fs.Caller, fs.Ino, string, fs.Ino, string, uint32) error {
	return errReadOnly()
}

// Create fails with KindReadOnly.
func (ReadOnly) Create(context.Context, *fs.Caller, fs.Ino, string, uint32, uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	return fs.Entry{}, 0, fs.OpenInfo{}, errReadOnly()
}

// Tmpfile fails with KindReadOnly.
func (ReadOnly) Tmpfile(context.Context, *fs.Caller, fs.Ino, uint32, uint32) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	return fs.Entry{}, 0, fs.OpenInfo{}, errReadOnly()
}

// Write fails with KindReadOnly.
func (ReadOnly) Write(context.Context, fs.Handle, []byte, uint64, fs.WriteOptions) (uint64, error) {
	return 0, errReadOnly()
}

// Allocate fails with KindReadOnly.
func (ReadOnly) Allocate(context.Context, *fs.Caller, fs.Handle, uint64, uint64, uint32) error {
	return errReadOnly()
}

// CopyRange fails with KindReadOnly.
func (ReadOnly) CopyRange(context.Context, *fs.Caller, fs.Handle, uint64, fs.Handle, uint64, uint64) (uint64, error) {
	return 0, errReadOnly()
}

// SetXattr fails with KindReadOnly.
func (ReadOnly) SetXattr(context.Context, *fs.Caller, fs.Ino, string, []byte, uint32) error {
	return errReadOnly()
}

// RemoveXattr fails with KindReadOnly.
func (ReadOnly) RemoveXattr(context.Context, *fs.Caller, fs.Ino, string) error {
	return errReadOnly()
}

// SetLock grants every file lock, since there is no writer to keep out.
func (ReadOnly) SetLock(context.Context, fs.Handle, fs.FileLock, bool) error { return nil }

// TestLock finds no lock in the way.
func (ReadOnly) TestLock(_ context.Context, _ fs.Handle, l fs.FileLock) (fs.FileLock, error) {
	l.Type = fs.LockUnlock
	return l, nil
}

// Fsync has nothing to do.
func (ReadOnly) Fsync(context.Context, fs.Handle, bool) error { return nil }

// FsyncDir has nothing to do.
func (ReadOnly) FsyncDir(context.Context, fs.Handle) error { return nil }

// Flush has nothing to do.
func (ReadOnly) Flush(context.Context, fs.Handle, uint64) error { return nil }

// SyncAll has nothing to do.
func (ReadOnly) SyncAll(context.Context) error { return nil }

// Forgotten has nothing to do.
func (ReadOnly) Forgotten(fs.Ino) {}

// StatFS reports no space. The live file system accounts for snapshots.
func (ReadOnly) StatFS(context.Context) (fs.StatFS, error) { return fs.StatFS{}, nil }

// LeaseLeft is 0: there is no lease.
func (ReadOnly) LeaseLeft() time.Duration { return 0 }
