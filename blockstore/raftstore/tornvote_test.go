package raftstore

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
)

// fuse is a Power that fails after a set number of commits.
type fuse struct {
	armed atomic.Bool
	left  atomic.Int64
}

func (f *fuse) Commit(change func() error) error {
	if f.armed.Load() && f.left.Add(-1) < 0 {
		return errors.New(errors.KindIO, "the power is off")
	}
	return change()
}

func (f *fuse) Off() bool { return f.left.Load() < 0 }

// staleCandidate is a cluster in which a torn vote loses data. Node v last voted for a. Node b leads, and has
// committed a block with v alone, so a's log is stale.
type staleCandidate struct {
	*cluster
	power *fuse // v's
	acked uint64
	term  uint64 // b's
	a, b  *testNode
}

func newStaleCandidate(t *testing.T) *staleCandidate {
	s := &staleCandidate{cluster: newCluster(t, "a", "b", "v"), power: new(fuse)}
	s.a, s.b = s.start("a"), s.start("b")
	s.start("v")
	w := s.writer('x')
	w.write(7, 0, 1, 'A', 1)
	s.makeLeader("b")
	s.stop("v") // an election can end without v's vote, so the vote for a is planted
	db := s.openStable()
	must(t, db.SetUint64([]byte("LastVoteTerm"), 1))
	must(t, db.Set([]byte("LastVoteCand"), []byte(s.a.transport.LocalAddr())))
	must(t, db.Close())
	s.startWith("v", func(o *Options) { o.Power = s.power })
	w.write(7, 1, 1, 'A', 1)
	s.caughtUp(w.last)
	s.net.isolate(addrOf("a"), true)
	w.write(7, 2, 1, 'B', 1)
	s.acked, s.term = w.last, s.b.raft.Load().CurrentTerm()
	return s
}

func (s *staleCandidate) makeLeader(id string) {
	s.eventually(id+" leads", func() bool {
		l := s.leader()
		if l.id != id {
			_ = l.TransferLeadership(s.ctx(time.Second), blockstore.NodeID(id)) // a failed transfer is retried
			time.Sleep(300 * time.Millisecond)
		}
		return l.id == id
	})
}

// crash stops b and v, and opens v's stable store.
func (s *staleCandidate) crash() *raftboltdb.BoltStore {
	s.net.isolate(addrOf("b"), true)
	s.stop("v")
	s.stop("b")
	return s.openStable()
}

// openStable opens v's stable store with the library that released builds use.
func (s *staleCandidate) openStable() *raftboltdb.BoltStore {
	db, err := raftboltdb.NewBoltStore(filepath.Join(s.dirOf("v"), "raft", raftlog.StableFile))
	must(s.t, err)
	return db
}

// checkBlockSurvives restarts v, makes a stand for election in the term of v's interrupted vote, and reads the block.
func (s *staleCandidate) checkBlockSurvives() {
	v := s.start("v")
	s.eventually("v runs", func() bool { return v.raft.Load() != nil })
	s.net.isolate(addrOf("a"), false)
	req := &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax}
	must(s.t, v.transport.TimeoutNow(s.a.self.ServerID(), s.a.transport.LocalAddr(), req, new(raft.TimeoutNowResponse)))
	l := s.leader()
	if l != v {
		s.t.Fatalf("%s leads, but its log lacks the acknowledged entry %d", l.id, s.acked)
	}
	l.check(s.t, s.acked, 7, 2, 1, 'B')
}

// TestTornVote cuts v's power at each commit while v votes for b. Raft stores a vote with two calls, the term first.
// If only the first is durable, v's earlier vote for a counts for the new term, and raft repeats that vote without
// comparing logs (hashicorp/raft#661).
func TestTornVote(t *testing.T) {
	for commits := range int64(4) {
		inVirtualTime(t, fmt.Sprintf("power fails after %d commits", commits), func(t *testing.T) {
			s := newStaleCandidate(t)
			s.power.left.Store(commits)
			s.power.armed.Store(true)
			v, bAddr := s.node("v"), s.b.transport.LocalAddr()
			req := &raft.RequestVoteRequest{
				ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(bAddr),
				Term: s.term + 1, LastLogTerm: s.term, LastLogIndex: s.b.raft.Load().LastIndex(),
			}
			must(t, s.b.transport.RequestVote(v.self.ServerID(), v.transport.LocalAddr(), req, new(raft.RequestVoteResponse)))

			db := s.crash()
			term, err := db.GetUint64([]byte("LastVoteTerm"))
			must(t, err)
			candidate, err := db.Get([]byte("LastVoteCand"))
			must(t, err)
			must(t, db.Close())
			newTerm, newCandidate := term == s.term+1, string(candidate) == string(bAddr)
			if newTerm != newCandidate || !newTerm && !s.power.Off() {
				t.Errorf("the vote for b in term %d is stored as one for %s in term %d", s.term+1, candidate, term)
			}
			s.checkBlockSurvives()
		})
	}
}

// TestVoteTornByOlderBuild starts from the state that a build with two commits per vote can leave behind.
func TestVoteTornByOlderBuild(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStaleCandidate(t)
		db := s.crash()
		must(t, db.SetUint64([]byte("CurrentTerm"), s.term+1))
		must(t, db.SetUint64([]byte("LastVoteTerm"), s.term+1))
		must(t, db.Close())
		s.checkBlockSurvives()
	})
}
