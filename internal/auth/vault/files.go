package vault

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile/durable"
)

// Files changes small files that hold keys. The zero value is ready for use.
type Files struct {
	// BeforeChange, if set, may refuse each change. Tests cut the power with it.
	BeforeChange func() error
}

// Replace writes a file for its owner alone, and overwrites the bytes that it had.
func (f Files) Replace(path string, content []byte) error {
	return f.change(path, func() error { return durable.WriteShared(path, content) })
}

// Remove removes a file, if there is one, and overwrites its bytes.
func (f Files) Remove(path string) error {
	if _, err := os.Lstat(path); os.IsNotExist(err) {
		return nil
	}
	return f.change(path, func() error {
		if err := os.Remove(path); err != nil {
			return err
		}
		return durable.SyncDir(filepath.Dir(path))
	})
}

func (f Files) rename(from, to string) error {
	return f.change(to, func() error {
		if err := os.Rename(from, to); err != nil {
			return err
		}
		return durable.SyncDir(filepath.Dir(to))
	})
}

// change runs a step that durably takes the name from the file at path. Then it overwrites that file.
func (f Files) change(path string, step func() error) error {
	if f.BeforeChange != nil {
		if err := f.BeforeChange(); err != nil {
			return err
		}
	}
	old, openErr := os.OpenFile(path, os.O_WRONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if openErr != nil {
		return step()
	}
	defer func() { _ = old.Close() }()
	if err := step(); err != nil {
		return err
	}
	overwrite(old)
	return nil
}

// overwrite spares a file that still has a name, as in a backup made of hard links.
func overwrite(f *os.File) {
	const bytesMax = 1 << 20
	var stat unix.Stat_t
	if unix.Fstat(int(f.Fd()), &stat) != nil || stat.Nlink > 0 {
		return
	}
	if _, err := f.Write(make([]byte, min(stat.Size, bytesMax))); err == nil {
		_ = f.Sync() // a best effort
	}
}
