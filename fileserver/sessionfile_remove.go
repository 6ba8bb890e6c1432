package fileserver

import (
	"io"
	"os"
	"path/filepath"

	"dfs/internal/base/hostfile/lockfile"
)

// mountSessionFiles matches the names that package mounting gives to session files.
const mountSessionFiles = "mount-*.json"

// lockCurrent locks the file at path. It retries if the previous owner has removed the file between the open and the
// lock. Only the holder of a session file's lock removes that file.
func lockCurrent(path string) (*os.File, error) {
	for {
		f, err := lockfile.Lock(path, 0o600)
		if err != nil || !isUnlinked(f) {
			return f, err
		}
		_ = f.Close() // nothing was written
	}
}

// isUnlinked reports whether f's name is known to lead to f no longer.
func isUnlinked(f *os.File) bool {
	named, err := os.Stat(f.Name())
	if err != nil {
		return os.IsNotExist(err)
	}
	open, err := f.Stat()
	return err == nil && !os.SameFile(open, named)
}

func removeLocked(f *os.File) {
	if !isUnlinked(f) {
		_ = os.Remove(f.Name()) // otherwise the next owner ends a session that is over, which is harmless
	}
}

// isObsolete reports whether a session file is of no use to a next owner: it is empty, or from an earlier boot.
func isObsolete(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	content, err := io.ReadAll(io.NewSectionReader(f, 0, sessionFileMax))
	if err != nil || len(content) == 0 {
		return err == nil
	}
	r, _, err := decodeSession(content)
	return err == nil && r.Boot != "" && r.Boot != bootID()
}

// removeObsolete removes the obsolete session files that crashed mounts and earlier releases have left in dir.
func removeObsolete(dir string) {
	entries, _ := os.ReadDir(dir) // the next unmount tries again
	for _, e := range entries {
		if ok, _ := filepath.Match(mountSessionFiles, e.Name()); !ok || !e.Type().IsRegular() {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if !isObsolete(path) { // a lock on this file could get in the way of a mount that restarts
			continue
		}
		if f, err := lockCurrent(path); err == nil {
			if isObsolete(path) {
				removeLocked(f)
			}
			_ = f.Close() // nothing was written
		}
	}
}
