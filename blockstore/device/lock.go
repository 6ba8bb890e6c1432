package device

import (
	stderrors "errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/lockfile"
)

// lockDir takes the directory for this process. KindBusy, naming the holder, if another has it.
func lockDir(dir string) (*os.File, error) {
	path := filepath.Join(dir, lockName)
	f, err := lockfile.Lock(path, 0o600)
	if errors.Is(err, errors.KindBusy) {
		pid, _ := hostfile.ReadSmall(path) // pidText copes with nothing
		return nil, errors.New(errors.KindBusy, "device directory %s is in use by process %s: stop that node first", dir, pidText(pid))
	}
	if err != nil {
		return nil, err
	}
	return f, writePID(f)
}

func pidText(b []byte) string {
	s := strings.TrimSpace(string(b))
	if _, err := strconv.Atoi(s); err != nil {
		return "(unknown)"
	}
	return s
}

// writePID puts this process's number into the lock file, for people: a full disk need not take it. f is closed on error.
func writePID(f *os.File) error {
	err := f.Truncate(0)
	if err == nil {
		_, err = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	}
	if err != nil && !stderrors.Is(err, syscall.ENOSPC) {
		return stderrors.Join(err, f.Close())
	}
	return nil
}
