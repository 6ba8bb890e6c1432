package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// scratch is the temporary directory of a run.
//
// Its name follows from the user, the source tree and the target. So a run finds what a killed one has left, and Go's
// test cache sees the same TMPDIR each time. The name is short, because a socket's path has at most 107 bytes.
type scratch struct {
	dir      string
	inMemory string   // a directory on tmpfs, for tests whose syncs should cost nothing; empty without /dev/shm
	lock     *os.File // dir itself
}

func openScratch(target string) (*scratch, error) {
	top, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	parent, err := filepath.EvalSymlinks(diskForTemporaryFiles()) // the mount table has no links
	if err != nil {
		return nil, fmt.Errorf("the directory for temporary files: %w", err)
	}
	var place unix.Stat_t // tells containers apart, which have equal paths and share the loop devices
	if err := unix.Stat(parent, &place); err != nil {
		return nil, err
	}
	identity := fmt.Append(nil, os.Geteuid(), top, target, place.Dev, place.Ino)
	name := fmt.Sprintf("dfs-run-%08x", crc32.ChecksumIEEE(identity))
	s := &scratch{}
	if s.dir, err = filepath.Abs(filepath.Join(parent, name)); err != nil {
		return nil, err
	}
	if err := makeOwnDir(s.dir); err != nil {
		return nil, err
	}
	if s.lock, err = os.Open(s.dir); err != nil {
		return nil, err
	}
	if err := unix.Flock(int(s.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, fmt.Errorf("another make %s is running in this directory (locking %s: %w)", target, s.dir, err)
	}
	if inMemory := filepath.Join("/dev/shm", name+"-mem"); makeOwnDir(inMemory) == nil {
		s.inMemory = inMemory
	}
	if err := s.empty(); err != nil {
		return nil, fmt.Errorf("cleaning up after an earlier run: %w", err)
	}
	return s, nil
}

// diskForTemporaryFiles avoids a tmpfs, on which the tests would fill the memory, and could not test direct I/O.
func diskForTemporaryFiles() string {
	for _, dir := range []string{os.TempDir(), "/var/tmp"} {
		if !isTmpfs(dir) && unix.Access(dir, unix.W_OK) == nil {
			return dir
		}
	}
	return os.TempDir()
}

func isTmpfs(dir string) bool {
	var info unix.Statfs_t
	return unix.Statfs(dir, &info) == nil && info.Type == unix.TMPFS_MAGIC
}

// makeOwnDir creates a directory with the mode of /tmp, because tests also act as other users. It accepts an existing
// directory of this user, but not a link that somebody else could have put there.
func makeOwnDir(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	var info unix.Stat_t
	if err := unix.Lstat(dir, &info); err != nil {
		return err
	}
	if info.Mode&unix.S_IFMT != unix.S_IFDIR || int(info.Uid) != os.Geteuid() {
		return fmt.Errorf("%s is not a directory of this user: remove it, or set TMPDIR", dir)
	}
	return os.Chmod(dir, 0o777|os.ModeSticky)
}

func (s *scratch) env() []string {
	return []string{"TMPDIR=" + s.dir, "DFS_TEST_SHM=" + s.inMemory}
}

func (s *scratch) dirs() []string {
	if s.inMemory == "" {
		return []string{s.dir}
	}
	return []string{s.dir, s.inMemory}
}

// empty removes what tests have left. It deletes no file while anything is still mounted among them.
func (s *scratch) empty() error {
	if err := sweep(s.dir); err != nil {
		return err
	}
	for _, dir := range s.dirs() {
		entries, err := os.ReadDir(dir)
		for _, entry := range entries {
			err = errors.Join(err, removeTree(filepath.Join(dir, entry.Name())))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// removeTree is os.RemoveAll, also for directories to which a test has denied its own user access.
func removeTree(path string) error {
	if err := os.RemoveAll(path); err == nil || os.Geteuid() == 0 {
		return err
	}
	_ = filepath.WalkDir(path, func(below string, entry os.DirEntry, _ error) error {
		if entry != nil && entry.IsDir() {
			_ = os.Chmod(below, 0o700)
		}
		return nil
	})
	return os.RemoveAll(path)
}

func (s *scratch) close() error {
	defer s.lock.Close()
	err := s.empty()
	for _, dir := range s.dirs() {
		if err == nil {
			err = os.Remove(dir)
		}
	}
	return err
}
