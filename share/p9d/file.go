package p9d

import (
	"context"
	stderrors "errors"
	"fmt"
	"hash/maphash"
	"math"
	"sync"
	"syscall"

	"github.com/hugelgupf/p9/linux"
	"github.com/hugelgupf/p9/p9"

	"dfs/fs"
	"dfs/internal/base/errors"
)

// openFlags have the same values in 9P2000.L and in Linux. The other flags concern only the client.
const openFlags = syscall.O_ACCMODE | syscall.O_TRUNC | syscall.O_APPEND

// file is a fid.
type file struct {
	*connection
	ino    fs.Ino
	isDir  bool
	parent fs.Ino // with name, where the client found it
	name   string
	handle fs.Handle // 0 until it is open
	writes bool

	mu         sync.Mutex
	lockOwners map[uint64]bool
}

var _ p9.File = (*file)(nil)

func (f *file) Open(flags p9.OpenFlags) (_ p9.QID, _ uint32, err error) {
	f.writes = flags.Mode() != p9.ReadOnly
	if f.ReadOnly && (f.writes || flags&syscall.O_TRUNC != 0) {
		return p9.QID{}, 0, linux.EROFS
	}
	if err := f.checkInside(); err != nil {
		return p9.QID{}, 0, errno(err)
	}
	var handle fs.Handle
	mode := uint32(syscall.S_IFREG)
	if f.isDir {
		mode = syscall.S_IFDIR
		handle, err = f.Files.OpenDir(f.ctx, f.Caller, f.ino)
	} else {
		handle, _, err = f.Files.Open(f.ctx, f.Caller, f.ino, uint32(flags&openFlags))
	}
	if err == nil {
		f.handle = handle
		f.opens.add(f, 1)
	}
	return qid(f.ino, mode), 0, errno(err)
}

func (f *file) Create(name string, flags p9.OpenFlags, mode p9.FileMode, _ p9.UID, _ p9.GID) (p9.File, p9.QID, uint32, error) {
	made := &file{connection: f.connection, parent: f.ino, name: name, writes: flags.Mode() != p9.ReadOnly}
	id, err := f.makeNode(func() (e fs.Entry, err error) {
		e, made.handle, _, err = f.Files.Create(f.ctx, f.Caller, f.ino, name, uint32(mode), uint32(flags&(openFlags|syscall.O_EXCL)))
		return e, err
	})
	made.ino = fs.Ino(id.Path)
	if err == nil {
		f.opens.add(made, 1)
	}
	return made, id, 0, err
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.Files.Read(f.ctx, f.handle, p, uint64(off), fs.ReadOptions{})
	return n, errno(err)
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	_, err := f.Files.Write(f.ctx, f.handle, p, uint64(off), fs.WriteOptions{})
	if short, ok := stderrors.AsType[*fs.ShortWrite](err); ok {
		return short.Done, nil
	}
	return len(p), errno(err)
}

func (f *file) FSync() error {
	if f.isDir {
		return errno(f.Files.FsyncDir(f.ctx, f.handle))
	}
	return errno(f.Files.Fsync(f.ctx, f.handle, false))
}

// Lock never waits: clients retry after LockStatusBlocked.
func (f *file) Lock(pid int, kind p9.LockType, _ p9.LockFlags, start, length uint64, client string) (p9.LockStatus, error) {
	if kind > p9.Unlock || start > math.MaxInt64 {
		return p9.LockStatusError, linux.EINVAL
	}
	lock := fs.FileLock{Owner: maphash.String(f.lockSeed, fmt.Sprint(pid, " ", client)), PID: uint32(pid),
		Type: fs.LockType(kind), Start: start, End: math.MaxInt64}
	if length > 0 {
		lock.End = start + min(length-1, math.MaxInt64-start)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lockOwners == nil {
		f.lockOwners = map[uint64]bool{}
	}
	f.lockOwners[lock.Owner] = true
	err := f.Files.SetLock(f.ctx, f.handle, lock, false)
	if errors.Is(err, errors.KindAgain) {
		return p9.LockStatusBlocked, nil
	}
	return p9.LockStatusOK, errno(err)
}

// Close also runs after the connection has ended.
func (f *file) Close() error {
	ctx := context.WithoutCancel(f.ctx)
	switch {
	case f.handle == 0:
		return nil
	case f.isDir:
		return errno(f.Files.ReleaseDir(ctx, f.handle))
	}
	f.opens.add(f, -1)
	for owner := range f.lockOwners {
		_ = f.Files.Flush(ctx, f.handle, owner) // it fails if the locks are lost already
	}
	return errno(f.Files.Release(ctx, f.handle))
}
