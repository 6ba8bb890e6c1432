package raftnet

import (
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/net/mux"
	"dfs/internal/vocab/selfcheck"
	"dfs/wal"
)

// EntriesMax is raft's MaxAppendEntries: the entries in one request, unless it is lengthened.
const EntriesMax = 16

// EntryBytesMax bounds one encoded command: a whole record and the command around it.
const EntryBytesMax = wal.RecordBytesMax + 4096

// Config describes a Transport.
type Config struct {
	Mux        *mux.Mux
	Dial       mux.Dialer
	Cluster    mux.ClusterID
	ID         raft.ServerID      // this node's
	Address    raft.ServerAddress // this node's
	Timeout    time.Duration      // of one request
	Logger     *slog.Logger
	RaftLogger hclog.Logger

	Raft      func() *raft.Raft // returns nil until raft runs
	Stores    *raftlog.Stores
	Replica   Replica
	Elections *Elections
	Followers *Followers // updated from the replies
	Routes    *Routes
	Meter     *Meter
	Failed    selfcheck.Reporter // hears of damaged entries; may be nil
}

// Transport is raft's network transport with the interventions that the package comment lists.
type Transport struct {
	*raft.NetworkTransport
	own   *stream // NetworkTransport's
	wire  *appendWire
	early earlyAppends
	beats *heartbeats

	complaint atomic.Pointer[complaint] // this node's, as a follower
	faulty    sync.Map                  // its keys are the addresses of voters whose paths may have a fault
	giveWay   *giveWay

	refusal atomic.Pointer[complaint] // set while the leader's last entries were damaged
	damaged atomic.Uint64             // the index of the last FoundDamage
	failed  selfcheck.Reporter

	id        raft.ServerID
	log       *slog.Logger
	raft      func() *raft.Raft
	stores    *raftlog.Stores
	elections *Elections
	followers *Followers
}

// New starts serving the mux's Raft and Append listeners.
func New(cfg Config) *Transport {
	streamOf := func(l net.Listener, greet greeter) *stream {
		return &stream{Listener: l, greet: cfg.Routes.redirect(greet), dial: cfg.Dial, cluster: cfg.Cluster, address: cfg.Address}
	}
	own := streamOf(cfg.Mux.Raft(), mux.DialRaft)
	nt := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Logger:                  cfg.RaftLogger,
		Stream:                  own,
		MaxPool:                 connsKept,
		MaxRPCsInFlight:         1, // 2 can wedge a follower for good
		Timeout:                 cfg.Timeout,
		MsgpackUseNewTimeFormat: true,
	})
	nt.TimeoutScale = 1 // grants a snapshot one Timeout per byte of its manifest
	in := newInbox(cfg.Timeout, cfg.Replica, cfg.Elections)
	wire := newAppendWire(streamOf(cfg.Mux.Append(), mux.DialAppend), in, cfg.Logger.With("part", "raft-entries"))
	wire.meter = cfg.Meter
	t := &Transport{NetworkTransport: nt, own: own, wire: wire, failed: cfg.Failed,
		id: cfg.ID, log: cfg.Logger, raft: cfg.Raft, stores: cfg.Stores, elections: cfg.Elections,
		followers: cfg.Followers}
	t.giveWay = &giveWay{log: cfg.Logger, heard: map[raft.ServerID]heardComplaint{},
		voters:    func() []raft.Server { return voters(cfg.Raft()) },
		overflows: func() uint64 { return cfg.Mux.Stats().Overflow }}
	t.beats = &heartbeats{send: t.append, late: cfg.Elections.heartbeat / 5}
	in.screen = t.screenCandidate
	in.verify = t.verifyRequest
	t.early.send = t.sendFrame
	wire.start(nt.Consumer())
	return t
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// SetHeartbeatHandler lets heartbeats bypass raft's main goroutine, which may be busy with a long write.
//
// Only a follower's heartbeats of its current term bypass it. Any other heartbeat changes the node's state or term,
// and could undo a vote that the main goroutine casts at the same time. Package raftlog catches a change between the
// check and the handling.
func (t *Transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	if handle == nil {
		t.NetworkTransport.SetHeartbeatHandler(nil)
		return
	}
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		r := t.raft()
		if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && r != nil && r.State() == raft.Follower &&
			r.CurrentTerm() == req.Term {
			t.stores.Heartbeats.Add(1)
			defer t.stores.Heartbeats.Add(-1)
			t.answerHeartbeat(rpc, req.Term, handle)
			return
		}
		t.wire.inbox.give(rpc)
	})
}

// Consumer returns the requests from both raft's transport and the append wire.
func (t *Transport) Consumer() <-chan raft.RPC { return t.wire.inbox.rpcs }

// AppendEntries sends entries over the append wire. Requests without entries use raft's transport.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if t.giveWay.hasEnded(args.Term) {
		return errGaveWay
	}
	send := t.append
	if isHeartbeat := len(args.Entries) == 0 && args.PrevLogEntry == 0; isHeartbeat {
		send = t.heartbeat
	}
	err := send(id, target, args, resp)
	if err == nil {
		t.followers.answered(id, args, resp, time.Now())
	}
	return err
}

func (t *Transport) heartbeat(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	reply := t.beats.beat(id, target, args)
	if reply.err == nil {
		*resp = reply.resp
		t.giveWay.heartbeatAnswered(id, args.Term, resp)
	}
	return reply.err
}

func (t *Transport) append(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if len(args.Entries) > 0 {
		if t.early.answer(target, args, resp) {
			t.early.acknowledged(target, args)
			return nil
		}
		if t.early.awaits(target, args) {
			lengthen(args, t.stores.ReadEntry)
		}
		if done, err := t.sendFrame(target, args, resp); done {
			if err == nil && resp.Success {
				t.early.acknowledged(target, args)
			} else {
				t.early.forget(target)
			}
			return err
		}
	}
	begun := time.Now()
	err := t.own.retryStale(target, func() error { return t.NetworkTransport.AppendEntries(id, target, args, resp) })
	t.wire.meter.sent(target, args, begun, err)
	t.judgeRefusal(target, args, err)
	return err
}

// sendFrame is appendWire.send with judgeRefusal.
func (t *Transport) sendFrame(target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) (done bool, err error) {
	done, err = t.wire.send(target, args, resp)
	t.judgeRefusal(target, args, err)
	return done, err
}

// RequestVote omits the candidate's id, because raft's requestVote refuses an id that the voter does not know as a
// member. If a node was replaced while another was away, those two could not elect a leader although they are a
// majority. The Raft algorithm needs no such check: a stale log gets no majority, and a follower that hears from its
// leader refuses anyway.
func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	t.elections.noteElection(args.Term)
	anonymous := *args
	anonymous.ID = nil
	return t.own.retryStale(target, func() error { return t.NetworkTransport.RequestVote(id, target, &anonymous, resp) })
}

// RequestPreVote sends a pre-vote request when Elections allows it.
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	if t.giveWay.abstains() || t.holdsDamage() {
		return errGaveWay
	}
	done := t.elections.beforePreVote(target, args, t.wire.inbox.closed)
	err := t.own.retryStale(target, func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
	done(err == nil && resp.Granted)
	return err
}

// Close closes both listeners and every connection.
func (t *Transport) Close() error {
	err := t.NetworkTransport.Close()
	t.wire.close()
	t.early.wg.Wait()
	t.beats.close()
	return err
}

// InstallSnapshot sends a manifest, and defers log compaction for the follower's copy. Raft also calls it again and
// again for a dead follower, so the log is kept only for one that replies to heartbeats.
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	hold := func() {
		if t.followers.alive(id, args.Term, time.Now()) {
			t.stores.Deferral.Renew()
		}
	}
	hold()
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		ticks := time.Tick(time.Second)
		for {
			select {
			case <-ticks:
				hold()
			case <-stop:
				return
			}
		}
	}()
	err := t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
	if err == nil && resp.Success {
		t.followers.installed(id, args.Term, args.LastLogIndex, time.Now())
	}
	hold()
	return err
}
