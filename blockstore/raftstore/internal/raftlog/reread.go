package raftlog

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
)

// Reread fails unless a cut would find the entries from first to last on the disk. It passes all caches. Appends may run
// beside it, but nothing may delete those entries.
func (s *Stores) Reread(first, last uint64) error {
	evictFiles(s.path("log"))
	defer evictFiles(s.path("log"))
	readable, err := OpenReadable(s.cfg.Dir)
	if err != nil {
		return err
	}
	defer readable.Close()
	for index := first; index <= last; index++ {
		hasEntry := func(f Fragment) bool {
			_, isListed := slices.BinarySearch(f.Indexes, index)
			return isListed && f.Get(index, new(raft.Log)) == nil
		}
		if !slices.ContainsFunc(readable.Fragments, hasEntry) {
			return errors.New(errors.KindCorrupt, "entry %d in %s is damaged", index, s.path("log"))
		}
	}
	return nil
}

// evictFiles drops the files of a directory from the page cache, as far as it can.
func evictFiles(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if f, err := os.Open(filepath.Join(dir, entry.Name())); err == nil {
			_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
			_ = f.Close()
		}
	}
}
