// Package lockfile keeps a second process out of a file or directory, with an exclusive flock(2).
//
// The lock belongs to the returned open file. It ends when that file and all inherited copies are closed, so a crash
// leaves no stale lock. No call waits: a lock that is held elsewhere is an error of KindBusy, and no other failure of
// flock has that kind.
package lockfile

import (
	"os"
	"syscall"

	"dfs/internal/base/errors"
)

// Lock opens the file at path for reading and writing, and locks it. A missing file is created with perm.
// The contents are the caller's and stay as they are.
func Lock(path string, perm os.FileMode) (*os.File, error) {
	return openLocked(path, os.O_RDWR|os.O_CREATE, perm, syscall.LOCK_EX)
}

// LockDir opens the existing directory at path and locks it.
func LockDir(path string) (*os.File, error) {
	return openLocked(path, os.O_RDONLY|syscall.O_DIRECTORY, 0, syscall.LOCK_EX)
}

// Share takes a shared lock on an existing file or directory, which needs no write access. It excludes Lock and LockDir.
func Share(path string) (*os.File, error) { return openLocked(path, os.O_RDONLY, 0, syscall.LOCK_SH) }

func openLocked(path string, flags int, perm os.FileMode, how int) (*os.File, error) {
	f, err := os.OpenFile(path, flags, perm)
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB); err == nil {
		return f, nil
	}
	_ = f.Close() // nothing was written
	if errors.Is(err, errors.KindAgain) {
		return nil, errors.New(errors.KindBusy, "%s is locked by another process", path)
	}
	return nil, &os.PathError{Op: "flock", Path: path, Err: err}
}
