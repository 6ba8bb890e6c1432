package raftnet

import (
	"runtime"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// earlyAppends sends new entries to the followers while the leader still writes them, so the two writes overlap
// (Ongaro, Consensus: Bridging Theory and Practice, 10.2.1). When raft sends the same request after its write, it gets
// the early request's reply.
//
// A request goes early only to a member that has acknowledged all previous entries in this term, so it is the request
// that raft would send next. Raft sees the reply only after its own write and commits no more than usual. A leader
// that crashes before the write never creates another entry with that index and term: its vote in the term is durable,
// so it can only lead a later one.
type earlyAppends struct {
	send func(target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (done bool, err error)
	wg   sync.WaitGroup

	mu sync.Mutex
	at map[raft.ServerAddress]*earlyTarget
}

// earlyTarget is what the leader knows of one member.
type earlyTarget struct {
	acked raft.AppendEntriesRequest // the last successful request with entries, minus the entries
	index uint64                    // of that request's last entry
	term  uint64                    // of that entry
	sent  *earlyAppend              // an early request that raft has not caught up with
}

// awaits reports whether the member has acknowledged, in term, exactly the entries before index. t may be nil.
func (t *earlyTarget) awaits(term, index uint64) bool {
	return t != nil && t.acked.Term == term && t.index+1 == index
}

// earlyAppend is a request that was sent early.
type earlyAppend struct {
	args     *raft.AppendEntriesRequest
	answered chan struct{} // closed when resp and ok are set
	resp     raft.AppendEntriesResponse
	ok       bool
}

// begin sends logs to the targets that have all previous entries. Raft writes up to one entry more than it sends in a
// request, so logs is cut to match.
func (e *earlyAppends) begin(logs []*raft.Log, commit uint64, targets []raft.Server) (hasSent bool) {
	logs = logs[:min(len(logs), EntriesMax)]
	first := logs[0]
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range targets {
		t := e.at[s.Address]
		if !t.awaits(first.Term, first.Index) || t.sent != nil {
			continue
		}
		args := t.acked
		args.PrevLogEntry, args.PrevLogTerm, args.LeaderCommitIndex, args.Entries = t.index, t.term, commit, logs
		a := &earlyAppend{args: &args, answered: make(chan struct{})}
		t.sent = a
		hasSent = true
		e.wg.Go(func() {
			done, err := e.send(s.Address, a.args, &a.resp)
			a.ok = done && err == nil && a.resp.Success
			close(a.answered)
		})
	}
	return hasSent
}

// answer waits for a pending early request to target. If that succeeded and equals args, answer copies its reply and
// returns true. Otherwise args must be sent.
func (e *earlyAppends) answer(target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	e.mu.Lock()
	var a *earlyAppend
	if t := e.at[target]; t != nil {
		a, t.sent = t.sent, nil
	}
	e.mu.Unlock()
	if a == nil {
		return false
	}
	<-a.answered // bounded by the same timeout as args would be
	if !a.ok || !sameEntries(a.args, args) {
		return false
	}
	*resp = a.resp
	return true
}

// sameEntries reports whether two requests of one leader carry the same entries after the same previous entry.
func sameEntries(a, b *raft.AppendEntriesRequest) bool {
	return a.Term == b.Term && a.PrevLogEntry == b.PrevLogEntry && a.PrevLogTerm == b.PrevLogTerm &&
		len(a.Entries) == len(b.Entries) &&
		a.Entries[0].Index == b.Entries[0].Index && a.Entries[len(a.Entries)-1].Term == b.Entries[len(b.Entries)-1].Term
}

// acknowledged records that target has the entries of args, and so all earlier ones.
func (e *earlyAppends) acknowledged(target raft.ServerAddress, args *raft.AppendEntriesRequest) {
	last := args.Entries[len(args.Entries)-1]
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.at == nil {
		e.at = make(map[raft.ServerAddress]*earlyTarget)
	}
	t := e.at[target]
	if t == nil {
		t = new(earlyTarget)
		e.at[target] = t
	}
	t.acked, t.index, t.term = *args, last.Index, last.Term
	t.acked.Entries = nil
}

// awaits reports whether target has acknowledged the request before args, so it is alive and its log matches.
func (e *earlyAppends) awaits(target raft.ServerAddress, args *raft.AppendEntriesRequest) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.at[target].awaits(args.Term, args.Entries[0].Index)
}

// forget clears what is known of target after a failed request.
func (e *earlyAppends) forget(target raft.ServerAddress) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.at, target)
}

// SendEarly sends logs to the followers if this node leads. Raft's main goroutine must call it, just before it
// writes logs. Only that goroutine changes raft's state, so the node stays leader during the call.
func (t *Transport) SendEarly(r *raft.Raft, logs []*raft.Log) {
	if r.State() != raft.Leader || slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type != raft.LogCommand }) {
		return
	}
	members := r.GetConfiguration()
	if members.Error() != nil {
		return
	}
	if t.early.begin(logs, r.CommitIndex(), members.Configuration().Servers) {
		runtime.Gosched() // lets the senders run first, because a disk write keeps its processor
	}
}
