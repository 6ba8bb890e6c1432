package raftnet

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestTrimToSnapshot: exactly what the snapshot covers is removed from a request.
func TestTrimToSnapshot(t *testing.T) {
	for _, tc := range []struct{ prev, first, last, covered, wantPrev, wantFirst uint64 }{
		{9, 10, 12, 0, 9, 10},  // no snapshot
		{9, 10, 12, 8, 9, 10},  // an older one
		{9, 10, 12, 9, 0, 10},  // it ends just before
		{9, 10, 12, 11, 0, 12}, // within
		{9, 10, 12, 12, 0, 0},  // with the last one
		{9, 10, 12, 40, 0, 0},  // far behind
		{0, 1, 3, 2, 0, 3},     // the log's first entries
		{20, 0, 0, 20, 0, 0},   // no entries
		{21, 0, 0, 20, 21, 0},  // no entries, and unknown
		{100, 101, 101, 99, 100, 101},
	} {
		req := &raft.AppendEntriesRequest{PrevLogEntry: tc.prev, PrevLogTerm: min(tc.prev, 5)}
		for i := tc.first; i <= tc.last && i > 0; i++ {
			req.Entries = append(req.Entries, &raft.Log{Index: i})
		}
		req.LeaderCommitIndex = 1000
		trimToSnapshot(req, tc.covered)
		if want := max(tc.prev, tc.last, tc.covered); req.LeaderCommitIndex != want {
			t.Errorf("%+v: committed up to %d, want %d", tc, req.LeaderCommitIndex, want)
		}
		first := uint64(0)
		if len(req.Entries) > 0 {
			first = req.Entries[0].Index
		}
		if req.PrevLogEntry != tc.wantPrev || req.PrevLogTerm != min(tc.wantPrev, 5) || first != tc.wantFirst || first != 0 && req.Entries[len(req.Entries)-1].Index != tc.last {
			t.Errorf("%+v: before the entries %d, the first is %d", tc, req.PrevLogEntry, first)
		}
	}
}

// TestBusyReply: a request that raft does not take is refused while its sender still waits.
func TestBusyReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, began := newInbox(time.Second, nil, nil), time.Now()
		replies, body := make(chan raft.RPCResponse, 1), bytes.NewBufferString("x")
		in.give(raft.RPC{Command: &raft.InstallSnapshotRequest{Size: 1}, Reader: body, RespChan: replies})
		if err := (<-replies).Error; err != errBusy || body.Len() > 0 || time.Since(began) >= in.timeout {
			t.Errorf("%v after %v, with %d bytes of the snapshot unread", err, time.Since(began), body.Len())
		}
	})
}
