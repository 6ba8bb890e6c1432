package posixclient

import (
	"context"
	"math"
	"os"

	"dfs/internal/base/errors"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// lockTypes maps the operations of flock(2) to filepb.Lock.Type.
var lockTypes = map[int]uint32{LockShared: 0, LockExclusive: 1, LockRelease: fileconn.Unlock}

// Flock locks or unlocks the whole file, for all mounts and clients of the cluster. how is syscall.LOCK_SH, LOCK_EX or
// LOCK_UN, as in flock(2). The call waits until the client's context ends. With LOCK_NB it fails with EAGAIN instead.
//
// A lock belongs to the File, and Close releases it. If the node in use fails, the lock is lost, and every further
// read, write or lock through the File fails with EIO.
func (f *File) Flock(how int) error {
	return pathError("flock", f.path, f.setLock(how, &filepb.Lock{End: fileconn.LockEnd, Flock: true}))
}

// LockRange is Flock for length bytes from offset start. A length of 0 reaches to any offset. These locks conflict
// with those of fcntl(2) on mounts, and behave as F_OFD_SETLK does. LOCK_SH needs a File that is open for reading, and
// LOCK_EX one that is open for writing.
func (f *File) LockRange(how int, start, length int64) error {
	l, err := lockOver(start, length)
	if err == nil {
		err = f.setLock(how, l)
	}
	return pathError("lock", f.path, err)
}

// RangeLocked reports whether LockRange with these arguments would have to wait for another owner. It sets no lock.
func (f *File) RangeLocked(how int, start, length int64) (locked bool, err error) {
	l, err := lockOver(start, length)
	if err == nil {
		err = f.complete(how, l)
	}
	if err == nil && l.GetType() != fileconn.Unlock {
		err = f.call("lock", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
			reply, err := a.Files.TestLock(ctx, &filepb.LockRequest{Handle: h, Lock: l})
			locked = err == nil && reply.GetLock().GetType() != fileconn.Unlock
			return err
		})
	}
	return locked, pathError("lock", f.path, err)
}

func lockOver(start, length int64) (*filepb.Lock, error) {
	switch {
	case start < 0 || length < 0 || length-1 > math.MaxInt64-start:
		return nil, errors.New(errors.KindInvalid, "%d bytes from offset %d are not a range of a file", length, start)
	case length == 0:
		return &filepb.Lock{Start: uint64(start), End: fileconn.LockEnd}, nil
	}
	return &filepb.Lock{Start: uint64(start), End: uint64(start + length - 1)}, nil
}

// complete sets the type and the owner of l.
func (f *File) complete(how int, l *filepb.Lock) error {
	kind, ok := lockTypes[how&^LockNoWait]
	if !ok {
		return errors.New(errors.KindInvalid, "lock operation %d is not LOCK_SH, LOCK_EX or LOCK_UN, with or without LOCK_NB", how)
	}
	l.Type, l.Owner, l.Pid = kind, f.owner, uint32(os.Getpid())
	return nil
}

func (f *File) setLock(how int, l *filepb.Lock) error {
	if err := f.complete(how, l); err != nil {
		return err
	}
	if f.c.view == virtualView {
		return errors.Of(errors.KindInvalid)
	}
	return f.open.SetLock(f.c.ctx, l, how&LockNoWait == 0 && l.GetType() != fileconn.Unlock)
}
