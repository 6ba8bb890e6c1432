package raftlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/tests/support/expect"
)

var must = expect.NoError

// TestTermCutShort: a damaged term is refused, and the file's lock is released.
func TestTermCutShort(t *testing.T) {
	path := filepath.Join(t.TempDir(), StableFile)
	db, err := openPoweredStable(path, nil, nil)
	must(t, err)
	must(t, db.Set([]byte(keyCurrentTerm), []byte{1}))
	must(t, db.Close())
	if _, err := openPoweredStable(path, nil, nil); !errors.Is(err, errors.KindCorrupt) || !strings.Contains(err.Error(), RebuildAdvice()) {
		t.Errorf("opening it: %v", err)
	}
	f, err := lockfile.Lock(path, 0o600)
	must(t, err)
	must(t, f.Close())
}

// TestVoteIsOneCommit also checks that a library which stored a vote in another order would be noticed.
func TestVoteIsOneCommit(t *testing.T) {
	commits := 0
	s, err := OpenStable(filepath.Join(t.TempDir(), StableFile), func(change func() error) error {
		commits++
		return change()
	})
	must(t, err)
	defer func() { must(t, s.Close()) }()
	must(t, s.SetUint64([]byte(keyVoteTerm), 7))
	must(t, s.Set([]byte(keyVoteCandidate), []byte("b")))
	term, err := s.GetUint64([]byte(keyVoteTerm))
	must(t, err)
	candidate, err := s.Get([]byte(keyVoteCandidate))
	must(t, err)
	if commits != 1 || term != 7 || string(candidate) != "b" {
		t.Errorf("%d commits stored a vote for %q in term %d; want 1, b and 7", commits, candidate, term)
	}
	if err := s.Set([]byte(keyVoteCandidate), []byte("c")); !errors.Is(err, errors.KindInvalid) {
		t.Errorf("a candidate without a term: %v", err)
	}
}

// Only a change releases ballast, so a write at the start could keep a node from starting on a full disk.
func TestOpeningStableWritesNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), StableFile)
	var contents [2][]byte
	for i := range contents {
		s, err := OpenStable(path, nil)
		if err == nil {
			err = s.Close()
		}
		if err == nil {
			contents[i], err = os.ReadFile(path)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if string(contents[0]) != string(contents[1]) {
		t.Error("the second opening has changed the file")
	}
}
