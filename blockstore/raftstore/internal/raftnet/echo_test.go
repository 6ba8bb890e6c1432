package raftnet

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/identity"
)

// Nobody plays raft here, as when its disk stalls.
func TestPathNeedsNoRaft(t *testing.T) {
	a, b := newWireEnd(t, "127.0.0.1:0", 1, time.Minute), newWireEnd(t, "127.0.0.1:0", 2, time.Minute)
	p := &path{stream: a.stream, target: b.address, timeout: 30 * time.Second}
	expectFault := func(when string, want pathFault) {
		t.Helper()
		if got := p.test(t.Context()); got != want {
			t.Fatalf("%s: the fault is %q, want %q", when, got, want)
		}
	}
	expectFault("at first", noFault)
	expectFault("with a kept connection", noFault)
	if n := a.dials.Load(); n != 2 {
		t.Errorf("two tests have opened %d connections", n)
	}
	b.end()
	expectFault("with the port closed", noConnections)
	at, _, _ := identity.Split(string(b.address))
	newWireEnd(t, at, 77, time.Minute)
	expectFault("with a node that refuses", turnedAway)
}

func TestGoldenComplaints(t *testing.T) {
	for fault, want := range map[pathFault]string{
		noConnections:  "dfs-complaint/1 connections",
		noLargePackets: "dfs-complaint/1 large packets",
	} {
		var follower Transport
		follower.complaint.Store(&complaint{term: 3, fault: fault})
		replyIn := func(term uint64) string {
			resp := new(raft.AppendEntriesResponse)
			rpc := raft.RPC{RespChan: make(chan raft.RPCResponse, 1)}
			follower.answerHeartbeat(rpc, term, func(rpc raft.RPC) { rpc.Respond(resp, nil) })
			return string(resp.Addr)
		}
		if got := replyIn(3); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := replyIn(4); got != "" {
			t.Errorf("the next leader gets the complaint %q", got)
		}
	}
}
