package raftnet

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/vocab/selfcheck"
)

const (
	// refusalPrefix begins a follower's error about a damaged entry. Both transports carry only the text of an error.
	refusalPrefix = "dfs-damaged/1 "
	// damageAbstention is for how many heartbeat timeouts a node is no candidate after it has found damage. The others
	// get time for two elections. It is no longer, because this node may be the only one that can win.
	damageAbstention = 6
)

// findDamage returns the index of the first damaged entry of a request, and what is wrong with it.
func findDamage(req *raft.AppendEntriesRequest) (uint64, error) {
	index, term := req.PrevLogEntry, req.PrevLogTerm
	for _, l := range req.Entries {
		index++
		if l.Index != index || l.Term < term || l.Term > req.Term {
			return index, fmt.Errorf("its index %d or its term %d is out of order", l.Index, l.Term)
		}
		if err := raftlog.VerifyEntry(l); err != nil {
			return index, err
		}
		term = l.Term
	}
	return 0, nil
}

// verifyRequest is a follower's check of the entries that it is to store. It complains until sound ones arrive, so that
// a leader gives way if a majority refuses its entries.
func (t *Transport) verifyRequest(req *raft.AppendEntriesRequest) error {
	if len(req.Entries) == 0 {
		return nil
	}
	index, err := findDamage(req)
	if err == nil {
		t.refusal.Store(nil)
		return nil
	}
	if earlier := t.refusal.Swap(&complaint{term: req.Term, fault: damagedEntries}); earlier == nil {
		t.log.Warn("this node refuses a damaged log entry", "index", index, "leader", nodeName(raft.ServerID(req.ID)), "err", err)
	}
	return fmt.Errorf("%slog entry %d has arrived damaged: %w", refusalPrefix, index, err)
}

// currentComplaint returns what this follower holds against the leader of term, or nil.
func (t *Transport) currentComplaint(term uint64) *complaint {
	inTerm := func(c *complaint) *complaint {
		if c == nil || c.term != term {
			return nil
		}
		return c
	}
	return cmp.Or(inTerm(t.refusal.Load()), inTerm(t.complaint.Load()))
}

// judgeRefusal finds the machine at fault if a follower has refused args as damaged. Only the leader's own check
// counts, so a bad follower cannot depose it.
func (t *Transport) judgeRefusal(target raft.ServerAddress, args *raft.AppendEntriesRequest, reply error) {
	if reply == nil || !strings.HasPrefix(reply.Error(), refusalPrefix) {
		return
	}
	r := t.raft()
	if r == nil || r.CurrentTerm() != args.Term {
		return // a deposed leader may have read its successor's entries, whose terms do not fit the request
	}
	if index, err := findDamage(args); err != nil {
		t.FoundDamage(r, index, err)
		t.stores.DropCached()
		return
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Address == target {
			t.failed.Report(selfcheck.Failure{Check: selfcheck.Received, Machine: nodeName(s.ID)})
		}
	}
}

// FoundDamage reports that this node's own copy of an entry was damaged. A leader gives way if there is another voter.
func (t *Transport) FoundDamage(r *raft.Raft, index uint64, cause error) {
	t.log.Error("this node's copy of a log entry was damaged; test this machine's memory", "index", index, "err", cause)
	t.failed.Report(selfcheck.Failure{Check: selfcheck.Entry})
	t.damaged.Store(index)
	if r.State() == raft.Leader && len(voters(r)) > 1 {
		t.giveWay.end(r.CurrentTerm(), damageAbstention*t.elections.heartbeat)
	}
}

// holdsDamage reports whether the entry of FoundDamage is damaged on the disk too, and still to be applied. This node
// could then commit nothing as a leader. It may not remove the entry, of which a sound copy may be committed.
func (t *Transport) holdsDamage() bool {
	index := t.damaged.Load()
	if index == 0 || t.wire.inbox.replica.Has(index) {
		return false
	}
	t.stores.DropCached()
	var stored raft.Log
	if t.stores.ReadEntry(index, &stored) != nil || raftlog.VerifyEntry(&stored) == nil {
		return false
	}
	t.log.Warn("this node cannot lead with the damaged entry in its log; start all other members, and if they elect "+
		"no leader, see dfs node recover --help", "index", index)
	return true
}
