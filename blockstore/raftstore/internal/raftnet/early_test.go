package raftnet

import (
	"testing"

	"github.com/hashicorp/raft"
)

// TestEarlyRequests: only raft's next request goes early, and its reply serves only an identical request.
func TestEarlyRequests(t *testing.T) {
	entry := func(index, term uint64) *raft.Log {
		return &raft.Log{Index: index, Term: term, Type: raft.LogCommand}
	}
	request := func(term, prev, prevTerm uint64, logs ...*raft.Log) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Term: term, PrevLogEntry: prev, PrevLogTerm: prevTerm, Entries: logs}
	}
	targets := []raft.Server{{Address: "b"}}
	same := request(3, 10, 3, entry(11, 3))
	for _, tt := range []struct {
		name     string
		acked    *raft.AppendEntriesRequest
		targets  []raft.Server
		refuse   bool
		next     *raft.AppendEntriesRequest
		goes, is bool
	}{
		{"the next one", request(3, 9, 2, entry(10, 3)), targets, false, same, true, true},
		{"refused", request(3, 9, 2, entry(10, 3)), targets, true, same, true, false},
		{"no member", request(3, 9, 2, entry(10, 3)), nil, false, same, false, false},
		{"acknowledged to a leader of another term", request(2, 9, 2, entry(10, 2)), targets, false, request(3, 10, 2, entry(11, 3)), false, false},
		{"behind", request(3, 8, 2, entry(9, 3)), targets, false, request(3, 9, 3, entry(10, 3), entry(11, 3)), false, false},
		{"more by now", request(3, 9, 2, entry(10, 3)), targets, false, request(3, 10, 3, entry(11, 3), entry(12, 3)), true, false},
		{"of a later term", request(3, 9, 2, entry(10, 3)), targets, false, request(4, 10, 3, entry(11, 4)), true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var sent []*raft.AppendEntriesRequest
			e := earlyAppends{send: func(_ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (bool, error) {
				sent = append(sent, args)
				resp.Success, resp.LastLog = !tt.refuse, 11
				return true, nil
			}}
			e.acknowledged("b", tt.acked)
			e.begin([]*raft.Log{entry(11, 3)}, 9, tt.targets)
			e.wg.Wait()
			if (len(sent) == 1) != tt.goes {
				t.Fatalf("%d requests went early", len(sent))
			}
			if tt.goes && (!sameEntries(sent[0], same) || sent[0].LeaderCommitIndex != 9) {
				t.Errorf("sent %+v", sent[0])
			}
			var resp raft.AppendEntriesResponse
			if is := e.answer("b", tt.next, &resp); is != tt.is || resp.Success != tt.is {
				t.Errorf("answered by it: %v, %+v; want %v", is, resp, tt.is)
			}
			if e.answer("b", tt.next, &resp) {
				t.Error("answered twice")
			}
		})
	}
}

// TestEarlyRequestsAreAsLongAsRafts: under load raft writes one entry more than it sends. The early request still
// matches, so nothing is sent twice.
func TestEarlyRequestsAreAsLongAsRafts(t *testing.T) {
	written := make([]*raft.Log, EntriesMax+1) // raft takes one proposal, then up to MaxAppendEntries that wait
	for i := range written {
		written[i] = &raft.Log{Index: 11 + uint64(i), Term: 3, Type: raft.LogCommand}
	}
	e := earlyAppends{send: func(_ raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (bool, error) {
		resp.Success, resp.LastLog = true, args.Entries[len(args.Entries)-1].Index
		return true, nil
	}}
	e.acknowledged("b", &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 9, PrevLogTerm: 3, Entries: []*raft.Log{{Index: 10, Term: 3}}})
	e.begin(written, 9, []raft.Server{{Address: "b"}})
	var resp raft.AppendEntriesResponse
	next := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 10, PrevLogTerm: 3, Entries: written[:EntriesMax]}
	if !e.answer("b", next, &resp) || resp.LastLog != 10+EntriesMax {
		t.Errorf("what went early is sent again: %+v", resp)
	}
}
