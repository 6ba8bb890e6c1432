// Package durable changes small files so that a crash leaves the old or the new, whole.
package durable

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
)

// WriteFile puts data in the place of dir/name, in one step. It is on stable storage when WriteFile returns. Only the owner may read it.
func WriteFile(dir, name string, data []byte) error {
	return Replace(filepath.Join(dir, name), data, 0o600)
}

// Replace is WriteFile with a choice of permissions. A path has one writer at a time, so the temporary file has a fixed
// name and crashes leave at most one.
func Replace(path string, data []byte, perm os.FileMode) error {
	f, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return commit(f, path, err)
}

// WriteShared is WriteFile for a file that several processes may write at once. If root writes the file, it gets the
// owner of its directory, so that an unprivileged service can still read it.
func WriteShared(path string, data []byte) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = commit(f, path, errors.Join(err, inheritOwner(f, dir))); err != nil {
		_ = os.Remove(f.Name()) // the first error says more
	}
	return err
}

// commit closes f. Unless writing f has failed with err, it durably renames f to path.
func commit(f *os.File, path string, err error) error {
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir makes durable what names were made, renamed and removed in dir.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" { // it cannot sync a directory
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
