package raftnet

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/retry"
)

const (
	// pathTestEvery is the time between the starts of two tests of the path to the leader. It grows to slowTestEvery
	// after a test that has passed in slowTest or more, because a test costs a slow link about 5 KiB each way.
	pathTestEvery = 2 * time.Second
	slowTestEvery = 6 * time.Second
	slowTest      = time.Second
	// A follower complains after failedTestsMin failures in a row that span failedForMin. A full queue loses a few
	// packets, and a firewall may reject connections for a moment while it reloads.
	failedTestsMin = 2
	failedForMin   = 6 * time.Second
	// complaintPrefix and a pathFault replace the sender's address in the reply to a heartbeat. Raft does not read
	// that field.
	complaintPrefix = "dfs-complaint/1 "
)

// complaint is a follower's finding that its path to the leader of term has a fault, while its paths to enough other
// voters have none. It travels with the replies to heartbeats, which pass for as long as that leader leads.
type complaint struct {
	term  uint64
	fault pathFault
}

// WatchLeaders tests the path to each leader that this node follows, until ctx ends.
func (t *Transport) WatchLeaders(ctx context.Context, r *raft.Raft) {
	for retry.Sleep(ctx, pathTestEvery/2) == nil {
		term := r.CurrentTerm()
		if address, id := r.LeaderWithID(); id != "" {
			t.watchLeader(ctx, r, raft.Server{ID: id, Address: address}, term)
		}
	}
}

// watchLeader keeps this node's complaint up to date while it follows leader in term.
func (t *Transport) watchLeader(ctx context.Context, r *raft.Raft, leader raft.Server, term uint64) {
	toLeader := t.pathTo(leader.Address)
	defer toLeader.keep(nil)
	defer t.complaint.Store(nil)
	follows := func() bool {
		_, id := r.LeaderWithID()
		return r.State() == raft.Follower && id == leader.ID && r.CurrentTerm() == term
	}
	var failures int
	var firstBegan time.Time
	for ctx.Err() == nil && follows() && t.hasChoice(r) {
		began := time.Now()
		if failures == 0 {
			firstBegan = began
		}
		fault := toLeader.test(ctx)
		t.notePath(leader.Address, fault)
		if !fault.blamesPath() || !t.reachesMajorityWithout(ctx, r, leader.ID) {
			failures = 0
			t.complaint.Store(nil)
		} else {
			failures++
		}
		lasts := failures >= failedTestsMin && time.Since(firstBegan) >= failedForMin
		if lasts && follows() {
			if earlier := t.complaint.Swap(&complaint{term: term, fault: fault}); earlier == nil {
				t.log.Warn("this node asks the leader to give way: "+fault.explain(), "leader", nodeName(leader.ID))
			}
		}
		period := pathTestEvery
		if fault == noFault && time.Since(began) >= slowTest {
			period = slowTestEvery
		}
		_ = retry.Sleep(ctx, period-time.Since(began)) // the loop checks ctx
	}
}

// hasChoice reports whether this node is a voter, and a majority can do without one of the others.
func (t *Transport) hasChoice(r *raft.Raft) bool {
	all := voters(r)
	return len(all) > majorityOf(all) && slices.ContainsFunc(all, func(s raft.Server) bool { return s.ID == t.id })
}

// reachesMajorityWithout reports whether this node and the voters to which it has a sound path are a majority. If not,
// the fault is this node's or everyone's, and another leader would do no better.
func (t *Transport) reachesMajorityWithout(ctx context.Context, r *raft.Raft, leader raft.ServerID) bool {
	var tests sync.WaitGroup
	defer tests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all := voters(r)
	missing := majorityOf(all) - 1
	others := slices.DeleteFunc(all, func(s raft.Server) bool { return s.ID == t.id || s.ID == leader })
	faults := make(chan pathFault, len(others))
	for _, s := range others {
		// An election may follow, and a test that hangs is cancelled before it has a result.
		t.faulty.Store(s.Address, struct{}{})
		tests.Go(func() {
			fault := t.testPath(ctx, s.Address)
			t.notePath(s.Address, fault)
			faults <- fault
		})
	}
	for pending := len(others); pending > 0 && missing > 0; pending-- {
		if <-faults == noFault {
			missing--
		}
	}
	return missing == 0
}

// answerHeartbeat lets raft handle a heartbeat of term, and adds this node's complaint to the reply.
func (t *Transport) answerHeartbeat(rpc raft.RPC, term uint64, handle func(raft.RPC)) {
	c := t.currentComplaint(term)
	if c == nil {
		handle(rpc)
		return
	}
	got := make(chan raft.RPCResponse, 1)
	handle(raft.RPC{Command: rpc.Command, RespChan: got})
	select {
	case reply := <-got:
		if resp, ok := reply.Response.(*raft.AppendEntriesResponse); ok {
			resp.Addr = []byte(complaintPrefix + c.fault)
		}
		rpc.RespChan <- reply
	default: // raft has shut down
	}
}

// voters lists the voters of the newest known configuration.
func voters(r *raft.Raft) []raft.Server {
	servers := slices.Clone(r.GetConfiguration().Configuration().Servers)
	return slices.DeleteFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}

func majorityOf(voters []raft.Server) int { return len(voters)/2 + 1 }
