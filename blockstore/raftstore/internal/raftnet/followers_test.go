package raftnet

import (
	"math"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestFollowersPositions(t *testing.T) {
	at := time.Unix(1000, 0)
	request := func(term, prev, entries uint64) *raft.AppendEntriesRequest {
		r := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: prev}
		for i := range entries {
			r.Entries = append(r.Entries, &raft.Log{Index: prev + 1 + i})
		}
		return r
	}
	yes := func(term uint64) *raft.AppendEntriesResponse {
		return &raft.AppendEntriesResponse{Term: term, Success: true}
	}
	no := func(term, last uint64) *raft.AppendEntriesResponse {
		return &raft.AppendEntriesResponse{Term: term, LastLog: last}
	}
	const none, oldest = math.MaxUint64, 50
	var f Followers
	for i, step := range []struct {
		what string
		do   func()
		term uint64
		ids  []raft.ServerID
		want uint64
	}{
		{"nobody else", func() {}, 3, nil, none},
		{"a term begins: who knows", func() {}, 3, []raft.ServerID{"b"}, oldest},
		{"a heartbeat tells nothing", func() { f.answered("b", request(3, 0, 0), yes(3), at) }, 3, []raft.ServerID{"b"}, oldest},
		{"took entries", func() { f.answered("b", request(3, 99, 5), yes(3), at) }, 3, []raft.ServerID{"b"}, 104},
		{"a heartbeat changes nothing", func() { f.answered("b", request(3, 0, 0), yes(3), at) }, 3, []raft.ServerID{"b"}, 104},
		{"has what came before", func() { f.answered("b", request(3, 120, 0), yes(3), at) }, 3, []raft.ServerID{"b"}, 120},
		{"the slowest counts", func() { f.answered("c", request(3, 99, 1), yes(3), at) }, 3, []raft.ServerID{"b", "c"}, 100},
		{"but members alone", func() {}, 3, []raft.ServerID{"b"}, 120},
		{"refused: its log ends earlier", func() { f.answered("b", request(3, 120, 4), no(3, 70), at) }, 3, []raft.ServerID{"b"}, 70},
		{"refused: another entry is there", func() { f.answered("b", request(3, 70, 4), no(3, 90), at) }, 3, []raft.ServerID{"b"}, 69},
		{"of a later term: no position", func() { f.answered("b", request(3, 88, 1), no(4, 88), at) }, 3, []raft.ServerID{"b"}, 69},
		{"refused down to nothing: must copy", func() { f.answered("b", request(3, 69, 1), no(3, 0), at) }, 3, []raft.ServerID{"b", "c"}, 100},
		{"has copied", func() { f.installed("b", 3, 77, at) }, 3, []raft.ServerID{"b", "c"}, 77},
		{"just before what may be kept", func() { f.installed("b", 3, 49, at) }, 3, []raft.ServerID{"b", "c"}, oldest},
		{"further back: must copy", func() { f.installed("b", 3, 48, at) }, 3, []raft.ServerID{"b", "c"}, 100},
		{"the next term begins", func() { at = at.Add(time.Hour); f.answered("c", request(5, 99, 9), yes(5), at) }, 5, []raft.ServerID{"b", "c"}, oldest},
		{"an answer from the term before", func() { f.answered("b", request(3, 300, 1), yes(3), at) }, 5, []raft.ServerID{"b", "c"}, oldest},
		{"asked for the term before", func() {}, 3, []raft.ServerID{"b", "c"}, none},
		{"never heard in time", func() { at = at.Add(ContactWithin); f.answered("c", request(5, 0, 0), yes(5), at); at = at.Add(1) }, 5, []raft.ServerID{"b", "c"}, 108},
		{"nor the other", func() { at = at.Add(ContactWithin) }, 5, []raft.ServerID{"b", "c"}, none},
	} {
		step.do()
		if got := f.Needed(step.term, step.ids, oldest, at); got != step.want {
			t.Fatalf("%d, %s: %d, want %d", i, step.what, int64(got), int64(step.want))
		}
	}
}
