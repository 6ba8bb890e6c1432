package subdir

import (
	stderrors "errors"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/lockfile"
)

// Hide renames a directory that has a visible name and lies beside other files, or restores its link. path is clean.
// It leads to the directory at every moment, so programs may be using it, and the power may fail.
func (k Kind) Hide(path string) (err error) {
	hidden := k.hiddenFor(path)
	switch _, absence := os.Lstat(path); {
	case hidden == "":
		return nil
	case os.IsNotExist(absence) && isDir(hidden):
		err = os.Symlink(k.Name, path)
	case isDir(path) && k.hasNeighbours(path):
		err = k.exchange(path, hidden)
	default:
		return nil
	}
	return stderrors.Join(err, durable.SyncDir(filepath.Dir(path)))
}

func (k Kind) hasNeighbours(path string) bool {
	entries, _ := os.ReadDir(filepath.Dir(path)) // a dead disk is left alone
	own := []string{filepath.Base(path), k.Name, "lost+found"}
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return !slices.Contains(own, e.Name()) })
}

// exchange makes the link under the hidden name, where it points at itself, and then swaps it with the directory.
func (k Kind) exchange(path, hidden string) error {
	lock, err := lockfile.LockDir(filepath.Dir(path)) // a second caller would swap its directory with this one
	if err != nil {
		return err
	}
	defer lock.Close()
	if leftover, _ := os.Readlink(hidden); leftover != k.Name {
		if err := os.Symlink(k.Name, hidden); err != nil {
			return err
		}
	}
	if err := unix.Renameat2(unix.AT_FDCWD, path, unix.AT_FDCWD, hidden, unix.RENAME_EXCHANGE); err != nil {
		return stderrors.Join(os.NewSyscallError("renameat2", err), unix.Unlink(hidden))
	}
	return nil
}
