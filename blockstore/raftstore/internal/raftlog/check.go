package raftlog

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"dfs/blockstore/internal/boltfile"
	"dfs/internal/base/errors"
)

// checkFiles refuses a directory that has made promises and lost a store, which opening would recreate empty.
// In a directory without promises it removes a store that a full disk left unfinished.
func (s *Stores) checkFiles() error {
	for _, file := range []string{s.path(StableFile), s.path(BoltFile)} {
		err := boltfile.Check(file)
		if errors.Is(err, errors.KindCorrupt) && !s.cfg.Promised {
			err = os.Remove(file)
		}
		if err != nil {
			return errors.New(errors.KindOf(err), "this node cannot read how it has voted, or what it has promised; %s: %w",
				RebuildAdvice(), err)
		}
	}
	if !s.cfg.Promised {
		return nil
	}
	if !exists(s.path(StableFile)) {
		return errors.New(errors.KindCorrupt, "%s is gone, so this node does not know how it has voted: %s",
			s.path(StableFile), RebuildAdvice())
	}
	if s.cfg.Seg.FS != nil {
		return nil // the log is not in this directory
	}
	// Any log will do here: Open refuses one of the wrong kind, and one that lacks its newest segment.
	for _, pattern := range []string{"log/seg-*", "log/newest-*", BoltFile} {
		if files, err := fs.Glob(os.DirFS(s.path()), pattern); err == nil && len(files) > 0 {
			return nil
		}
	}
	return errors.New(errors.KindCorrupt, "the raft log in %s is gone, so this node does not know what it has promised: %s",
		s.path("log"), RebuildAdvice())
}

// CheckState refuses stores that hold entries but no term, and calls MarkPromised if they hold anything.
// Empty stores are fine even if Promised is set: the node then stopped before its first promise was stored.
func (s *Stores) CheckState() error {
	hasState, err := raft.HasExistingState(s.Log, s.Stable, s.Snapshots)
	if err != nil {
		return errors.New(errors.KindIO, "cannot look into the raft log: %w", err)
	}
	term, err := s.Term()
	if err != nil || !hasState {
		return err
	}
	if s.cfg.Promised && term == 0 {
		return markDamage(errors.New(errors.KindCorrupt, "%s in %s holds no term, so this node does not know how it has voted: %s",
			StableFile, s.cfg.Dir, RebuildAdvice()))
	}
	return s.cfg.MarkPromised()
}

// KindIn returns the kind of the log in a data directory.
func KindIn(dataDir string) Kind {
	if exists(filepath.Join(dataDir, "raft", BoltFile)) {
		return KindBolt
	}
	return KindSeg
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
