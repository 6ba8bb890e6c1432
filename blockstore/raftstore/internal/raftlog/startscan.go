package raftlog

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
)

// startScan makes raft's scan of the log at a start cheap.
//
// NewRaft reads every entry after the newest snapshot, once and in order, to find configurations. Of a command it uses
// only the type. So during the scan only the head is read of an entry that starts with an intact command header. The
// entry is read whole, and its checksum verified, when it is applied or sent. A read out of order is always whole.
type startScan struct {
	next atomic.Uint64 // the index that the scan reads next; 0: no scan
	last uint64
}

// begin expects the entries from first to last.
func (s *startScan) begin(first, last uint64) {
	s.last = last
	s.next.Store(first)
}

// end makes all later reads whole.
func (s *startScan) end() { s.next.Store(0) }

// take reports whether index is the scan's next entry, and advances the scan if so.
func (s *startScan) take(index uint64) bool {
	after := index + 1
	if index >= s.last {
		after = 0
	}
	return index != 0 && s.next.CompareAndSwap(index, after)
}

// commandHead reads the entry at index without its data. It returns false unless the entry is a command.
func (s *Store) commandHead(index uint64, out *raft.Log) bool {
	if s.seg == nil {
		return false
	}
	b, err := s.seg.log.Prefix(index, entryHeadBytes+blockstore.CommandHeadMax)
	if err != nil || DecodeEntry(index, b, out) != nil || out.Type != raft.LogCommand || !blockstore.StartsCommand(out.Data) {
		return false
	}
	out.Data = nil
	return true
}
