package raftlog

import (
	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// VerifyEntry fails if the checksums or the decoder of an entry's data show damage. A change of the catalog, a quota's
// claim and a list of members have no checksum, so only their form is checked.
//
// The intact command of a newer dfs passes. It stops the node when it is applied, with the advice to upgrade.
func VerifyEntry(l *raft.Log) error {
	switch l.Type {
	case raft.LogCommand:
		return verifyCommand(l.Data)
	case raft.LogConfiguration:
		return verifyMembers(l.Data)
	case raft.LogNoop, raft.LogBarrier:
		if len(l.Data) == 0 {
			return nil
		}
	}
	return errors.New(errors.KindCorrupt, "no entry has the type %d and %d bytes of data", l.Type, len(l.Data))
}

func verifyCommand(data []byte) error {
	if len(data) == 0 { // a proof of leadership
		return nil
	}
	cmd, err := blockstore.DecodeCommand(data)
	if errors.Is(err, errors.KindTooNew) && blockstore.StartsCommand(data) {
		return nil
	}
	if err != nil || len(cmd.Record) == 0 {
		return err
	}
	return cmd.Validate()
}

func verifyMembers(data []byte) (err error) {
	defer func() {
		if cause := recover(); cause != nil { // raft's decoder has no other way to fail
			err = errors.New(errors.KindCorrupt, "damaged list of members: %v", cause)
		}
	}()
	hasVoter := false
	for _, s := range raft.DecodeConfiguration(data).Servers {
		knownSuffrage := s.Suffrage == raft.Voter || s.Suffrage == raft.Nonvoter
		if s.ID == "" || s.Address == "" || !knownSuffrage {
			return errors.New(errors.KindCorrupt, "damaged list of members: it has %q", s)
		}
		hasVoter = hasVoter || s.Suffrage == raft.Voter
	}
	if !hasVoter {
		return errors.New(errors.KindCorrupt, "damaged list of members: it has no voter")
	}
	return nil
}

// DropCached makes later reads come from the disk, because an entry in memory may be damaged.
func (s *Stores) DropCached() {
	s.Entries.cache.drop()
	s.Entries.prefetch.dropAll()
}
