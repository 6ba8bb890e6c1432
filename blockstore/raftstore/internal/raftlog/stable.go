package raftlog

import (
	"bytes"
	"encoding/binary"
	stderrors "errors"
	"runtime/debug"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"dfs/internal/base/errors"
)

// The file has raft-boltdb's format: one bucket, raft's keys, and numbers as 8 big-endian bytes.
const (
	stableBucket     = "conf"
	keyCurrentTerm   = "CurrentTerm"
	keyVoteTerm      = "LastVoteTerm"
	keyVoteCandidate = "LastVoteCand"
)

// unknownCandidate matches no candidate's address.
const unknownCandidate = "(a vote cast before the last start)"

// Stable is the raft.StableStore, which holds the current term and the last vote.
//
// Raft's persistVote stores a vote with two calls: the term, then the candidate. A crash between two commits would
// pair the new term with the previous candidate, and requestVote repeats a stored vote without comparing logs
// (hashicorp/raft#661). Stable therefore keeps the term in memory until the candidate arrives and commits both at once.
//
// An older build may have left such a torn vote in the file. So a vote from before this start is reported with an
// unknown candidate: it still forbids a second vote in its term, but raft never repeats it.
type Stable struct {
	db     *bbolt.DB
	commit func(change func() error) error

	mu       sync.Mutex
	voteTerm []byte // waits for its candidate
	voted    bool   // the stored vote was cast since the store was opened
}

var _ raft.StableStore = (*Stable)(nil)

// OpenStable opens or creates the store at path. Every change runs through commit, where tests cut the power.
// A damaged file is KindCorrupt; other errors are KindIO.
func OpenStable(path string, commit func(change func() error) error) (_ *Stable, err error) {
	s := &Stable{commit: commit}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt reads through a memory map
	defer func() {
		if r := recover(); r != nil {
			err = errors.New(errors.KindCorrupt, "%s cannot be read: %v", path, r)
		}
		if err != nil && s.db != nil {
			_ = s.db.Close()
		}
	}()
	if s.db, err = bbolt.Open(path, 0o600, nil); err == nil {
		err = s.makeBucket()
	}
	if err != nil {
		return nil, errors.New(errors.KindIO, "cannot open %s: %w", path, err)
	}
	if _, err := s.GetUint64([]byte(keyCurrentTerm)); err != nil && !stderrors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil, err
	}
	return s, nil
}

// makeBucket writes only to a new file. Even an empty transaction needs room, and the disk may be full.
func (s *Stable) makeBucket() error {
	var exists bool
	if err := s.db.View(func(tx *bbolt.Tx) error {
		exists = tx.Bucket([]byte(stableBucket)) != nil
		return nil
	}); err != nil || exists {
		return err
	}
	return s.db.Update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucket([]byte(stableBucket))
		return err
	})
}

// Close closes the file.
func (s *Stable) Close() error { return s.db.Close() }

// Get returns a key's value, or raftboltdb.ErrKeyNotFound, whose text raft compares.
func (s *Stable) Get(key []byte) (val []byte, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		if val = bytes.Clone(tx.Bucket([]byte(stableBucket)).Get(key)); val == nil {
			return raftboltdb.ErrKeyNotFound
		}
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && string(key) == keyVoteCandidate && !s.voted {
		return []byte(unknownCandidate), nil
	}
	return val, err
}

// GetUint64 is Get for a number.
func (s *Stable) GetUint64(key []byte) (uint64, error) {
	val, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(val) != 8 {
		return 0, errors.New(errors.KindCorrupt, "%s cannot be read: %s has %d bytes, not 8", s.db.Path(), key, len(val))
	}
	return binary.BigEndian.Uint64(val), nil
}

// SetUint64 stores a number durably. The term of a vote is the exception: it is stored with its candidate.
func (s *Stable) SetUint64(key []byte, val uint64) error {
	encoded := binary.BigEndian.AppendUint64(nil, val)
	if string(key) != keyVoteTerm {
		return s.Set(key, encoded)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.voteTerm = encoded
	return nil
}

// Set stores a value durably.
func (s *Stable) Set(key, val []byte) error {
	if string(key) == keyVoteCandidate {
		return s.setVote(val)
	}
	return s.put(map[string][]byte{string(key): val})
}

func (s *Stable) setVote(candidate []byte) error {
	s.mu.Lock()
	term := s.voteTerm
	s.voteTerm, s.voted = nil, false
	s.mu.Unlock()
	if term == nil {
		return errors.New(errors.KindInvalid, "raft stores the candidate of a vote without first giving its term")
	}
	if err := s.put(map[string][]byte{keyVoteTerm: term, keyVoteCandidate: candidate}); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.voted = true
	return nil
}

// put stores all values in one transaction.
func (s *Stable) put(values map[string][]byte) error {
	return s.commit(func() error {
		return s.db.Update(func(tx *bbolt.Tx) error {
			for key, val := range values {
				if err := tx.Bucket([]byte(stableBucket)).Put([]byte(key), val); err != nil {
					return err
				}
			}
			return nil
		})
	})
}
