package fs

import (
	"context"
	"maps"
	"slices"
	"sync"

	"dfs/internal/pool/slot"
	"dfs/internal/vocab/away"
)

// This file serves the work that is not worth ending another mount's absence. See away.Optional.

// unlessDeclined hides the error of work that can wait until an absent mount is back.
func unlessDeclined(err error) error {
	if away.IsDeclined(err) {
		return nil
	}
	return err
}

// For dfs's own packages: MoveOptionally is MovePieces, but skips the files that an absent mount has locked. It returns
// their inodes.
func (s *Server) MoveOptionally(ctx context.Context, pieces []slot.Owner, rewrite bool) (skipped []uint64, err error) {
	files := &skippedFiles{inodes: map[uint64]bool{}}
	err = s.MovePieces(context.WithValue(away.Optional(ctx), skippedFilesKey{}, files), pieces, rewrite)
	return slices.Sorted(maps.Keys(files.inodes)), err
}

// skippedFiles collects the files that one call of MoveOptionally has skipped. A nil one collects nothing.
type skippedFiles struct {
	mu     sync.Mutex
	inodes map[uint64]bool
}

type skippedFilesKey struct{}

func skippedFilesOf(ctx context.Context) *skippedFiles {
	files, _ := ctx.Value(skippedFilesKey{}).(*skippedFiles)
	return files
}

func (f *skippedFiles) has(ino uint64) bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.inodes[ino]
}

func (f *skippedFiles) add(ino uint64) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.inodes[ino] = true
}
