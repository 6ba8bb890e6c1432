package backup

import (
	"os"
	"os/user"
	"path/filepath"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
)

// The cluster learns of a repository only from its first run, because dfs backup init needs no cluster. So init leaves
// a mark for the user: an empty file that is named after the repository's place.

func (l Location) markPath() (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		me, err := user.Current() // a service has no HOME
		if err != nil {
			return "", err
		}
		state = filepath.Join(me.HomeDir, ".local", "state")
	}
	return filepath.Join(state, "dfs", "repositories", l.place), nil
}

// MarkRepository makes Location.Check refuse dir. Otherwise a run starts anew there if the disk is not mounted.
func MarkRepository(dir string) error {
	l, err := Locate(dir)
	if err != nil {
		return err
	}
	path, err := l.markPath()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.Replace(path, nil, 0o600)
}

// checkMark refuses the place of a repository. If moved is set, it removes the mark instead.
func (l Location) checkMark(dir string, moved bool) error {
	path, _ := l.markPath() // a user without a home has no marks
	if _, err := os.Stat(path); err != nil {
		return nil
	} else if moved {
		return os.Remove(path)
	}
	return errors.New(errors.KindForeign, "%s held a repository, and has none now; mount its disk, run dfs backup init, "+
		"or add --moved to start anew there", dir)
}
