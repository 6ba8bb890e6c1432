package raftnet

import (
	stderrors "errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Replica is what the transport asks the local replica before it gives a request to raft.
type Replica interface {
	// SnapshotIndex returns the last index of the newest snapshot, or 0.
	SnapshotIndex() uint64
	// Has reports whether the replica has everything up to index durably, or gets it from the running copy.
	Has(index uint64) bool
	// AcceptsEntries reports whether the replica stores more entries now, from a leader with that commit index.
	AcceptsEntries(commit uint64) bool
	// LimitCommit returns how much of the leader's commit index raft may learn now.
	LimitCommit(commit uint64) uint64
}

// inbox passes incoming requests to raft, from raft's own transport and from the append wire.
type inbox struct {
	timeout   time.Duration
	replica   Replica    // nil: appends and snapshots pass unchanged
	elections *Elections // nil: vote requests pass unchanged
	// screen may delay a pre-vote request.
	screen func(candidate raft.ServerAddress)
	// verify may refuse an append request. It is needed with a replica.
	verify func(*raft.AppendEntriesRequest) error

	rpcs   chan raft.RPC // raft consumes these
	closed chan struct{}
	wg     sync.WaitGroup
}

func newInbox(timeout time.Duration, replica Replica, elections *Elections) *inbox {
	return &inbox{timeout: timeout, replica: replica, elections: elections, rpcs: make(chan raft.RPC),
		closed: make(chan struct{}), screen: func(raft.ServerAddress) {}}
}

// forward passes on the requests that raft's own transport has received.
func (in *inbox) forward(other <-chan raft.RPC) {
	for {
		select {
		case rpc := <-other:
			switch req := rpc.Command.(type) {
			case *raft.AppendEntriesRequest:
				if err := in.prepare(req); err != nil {
					rpc.Respond(nil, err)
					continue
				}
			case *raft.InstallSnapshotRequest:
				if in.replica != nil && in.replica.Has(req.LastLogIndex) {
					in.wg.Go(func() { skipSnapshot(rpc, req) })
					continue
				}
			case *raft.RequestPreVoteRequest:
				in.wg.Go(func() {
					in.screen(raft.ServerAddress(req.Addr))
					in.give(in.interceptVote(rpc))
				})
				continue
			case *raft.RequestVoteRequest:
				rpc = in.interceptVote(rpc)
			}
			in.wg.Go(func() { in.give(rpc) }) // at most one per connection, since each waits for its reply
		case <-in.closed:
			return
		}
	}
}

// errBusy is the reply when raft's main goroutine did not take a request in time, or when a copying replica has no
// room for more entries.
var errBusy = stderrors.New("this node is busy, perhaps copying, and has not looked at the request")

// give waits until raft takes a request. If the sender's timeout is near or raft has ended, it replies with an error.
// Otherwise every retry of a leader would leave another request and its connection behind.
func (in *inbox) give(rpc raft.RPC) {
	err := in.offer(rpc)
	if err == nil {
		return
	}
	if err == errBusy && rpc.Reader != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader) // the connection's next request follows the snapshot's data
	}
	rpc.Respond(nil, err)
}

func (in *inbox) offer(rpc raft.RPC) error {
	t := time.NewTimer(in.offerTimeout(rpc.Command))
	defer t.Stop()
	select {
	case in.rpcs <- rpc:
		return nil
	case <-in.closed:
		return raft.ErrTransportShutdown
	case <-t.C:
		return errBusy
	}
}

// offerTimeout is a little less than the sender waits, so that the sender gets a reply and keeps its connection. A
// snapshot has one timeout per byte; see New.
func (in *inbox) offerTimeout(command any) time.Duration {
	wait := in.timeout - in.timeout/10
	if req, ok := command.(*raft.InstallSnapshotRequest); ok {
		wait *= time.Duration(min(max(req.Size, 1), 1<<20))
	}
	return wait
}

// skipSnapshot acknowledges a snapshot that the replica already has. Raft would install it and fall back to its index.
func skipSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{Term: req.Term, Success: err == nil}, err)
}

// interceptVote lets Elections adjust a vote or pre-vote request and see its reply.
func (in *inbox) interceptVote(rpc raft.RPC) raft.RPC {
	if in.elections == nil {
		return rpc
	}
	request := rpc.Command
	rpc.Command = in.elections.adjustRequest(request)
	replyTo, got := rpc.RespChan, make(chan raft.RPCResponse, 1)
	rpc.RespChan = got
	in.wg.Go(func() {
		select {
		case r := <-got:
			in.elections.breakTie(request, r.Response)
			replyTo <- r // buffered for the one reply
			in.elections.afterReply(r.Response, in.closed)
		case <-in.closed:
		}
	})
	return rpc
}

// trimToSnapshot removes from a request what the local snapshot covers: those entries, and the check of the previous
// entry. Covered entries were committed, so every current leader has the same ones. Raft's appendEntries would compare
// them with its log, which may no longer have them.
//
// It also lowers the commit index to what the request proves to match. Raft would otherwise commit entries of an older
// leader that lie beyond the request.
func trimToSnapshot(req *raft.AppendEntriesRequest, covered uint64) {
	matched := max(req.PrevLogEntry, covered)
	if n := len(req.Entries); n > 0 {
		matched = max(matched, req.Entries[n-1].Index)
	}
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, matched)
	if req.PrevLogEntry <= covered {
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
	}
	for len(req.Entries) > 0 && req.Entries[0].Index <= covered {
		req.Entries = req.Entries[1:]
	}
}

// prepare adjusts an append request for raft, or returns why it is refused.
func (in *inbox) prepare(req *raft.AppendEntriesRequest) error {
	if in.replica == nil {
		return nil
	}
	if err := in.verify(req); err != nil {
		return err
	}
	commit := req.LeaderCommitIndex
	trimToSnapshot(req, in.replica.SnapshotIndex())
	if len(req.Entries) > 0 && !in.replica.AcceptsEntries(commit) {
		return errBusy
	}
	req.LeaderCommitIndex = in.replica.LimitCommit(req.LeaderCommitIndex)
	return nil
}

// deliver gives an append request to raft. It returns raft's reply and the text of raft's error, or an error if the
// transport has closed.
func (in *inbox) deliver(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, string, error) {
	if err := in.prepare(req); err != nil {
		return nil, err.Error(), nil
	}
	got := make(chan raft.RPCResponse, 1)
	in.give(raft.RPC{Command: req, RespChan: got})
	select {
	case r := <-got:
		if r.Error == raft.ErrTransportShutdown {
			return nil, "", r.Error
		}
		problem := ""
		if r.Error != nil {
			problem = r.Error.Error()
		}
		resp, _ := r.Response.(*raft.AppendEntriesResponse)
		return resp, problem, nil
	case <-in.closed:
		return nil, "", raft.ErrTransportShutdown
	}
}
