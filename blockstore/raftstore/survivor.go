package raftstore

import (
	stderrors "errors"
	"log/slog"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/logcut"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// Recovery of a cluster whose majority is lost for good, from the data directory of one node that is left:
//
//  1. OpenSurvivor looks whether the directory is whole, and tells what it holds. Nothing is changed.
//  2. Recover replaces node.json: a new random cluster id, and a note (recovered) of the entry to come. That is the switch.
//  3. At the next start, before Raft runs, package identity appends that entry, in a new term: a configuration of this node alone.
//     It is elected by itself, commits everything that its log holds, and goes on as a cluster of one.
//
// A node of the old cluster has the old cluster id, which the mux refuses on both sides; nodes are added to the
// new one as to any other.

// Survivor is the data directory of a stopped node, held. Close it.
type Survivor struct {
	Node    blockstore.NodeID
	Cluster string
	Members []Member // of the newest configuration in its log; Self is set, of the rest what the configuration says
	// Checkpoint is the index up to which the block files are durable; entries up to it were committed for sure.
	Checkpoint uint64
	// LastIndex, LastTerm, LastTime are of the newest entry of the log; the time is its leader's, zero if it is not known.
	LastIndex, LastTerm uint64
	LastTime            time.Time

	dir    string
	dev    blockstore.Device
	log    *slog.Logger
	lock   *os.File
	record *identity.Record
	stores *raftlog.Stores
	state  *blockstore.State // after the newest entry
}

// Identity tells whose data directory dir is. KindNotExist: nobody's.
func Identity(dir string) (node blockstore.NodeID, incarnation string, err error) {
	id, err := identity.Read(dir)
	if err != nil {
		return "", "", err
	}
	return id.Node, id.Incarnation.String(), nil
}

// OpenSurvivor looks into the data directory of a stopped node, whose opened device is dev, and holds it. KindBusy: the node
// runs. KindInvalid: there is nothing to recover here. KindCorrupt: it does not hold everything up to its newest entry.
func OpenSurvivor(dir string, dev blockstore.Device, log *slog.Logger) (*Survivor, error) {
	s := &Survivor{dir: dir, dev: dev, log: log}
	if err := s.openToRecover(); err != nil {
		s.Close()
		if errors.Is(err, errors.KindCorrupt) { // its advice is for a node whose cluster runs
			err = errors.New(errors.KindCorrupt, "%w; but do not empty %s before a cluster runs again: it may hold the last copy", err, dir)
		}
		if _, ok := stderrors.AsType[cutplan.Damage](err); ok {
			err = errors.New(errors.KindOf(err), "%w. If no member has a sound log, add --cut-log (see %s)", err, cutplan.Guide)
		}
		return nil, err
	}
	return s, nil
}

// Close lets the directory go.
func (s *Survivor) Close() { releaseDir(s.stores, s.lock, s.log) }

func (s *Survivor) open() (err error) {
	if s.lock, err = lockDir(s.dir); err != nil {
		return err
	}
	if s.record, err = recoverableIdentity(s.dir); err != nil {
		return err
	}
	// Raft does not run here, so every failure of a store reaches its caller.
	s.stores, err = raftlog.OpenStores(raftlog.Config{Dir: s.dir, Kind: raftlog.KindIn(s.dir), Logger: s.log,
		SnapshotLogger: newRaftLogger(s.log, "snapshots"), Promised: true, MarkPromised: func() error { return nil }, Fail: func(error) {}})
	if err != nil {
		return err
	}
	if err := s.stores.CheckState(); err != nil {
		return err
	}
	s.Node, s.Cluster = s.record.Node, s.record.Cluster
	return s.readLog()
}

// openToRecover is open, and refuses what cannot, or need not, be recovered.
func (s *Survivor) openToRecover() error {
	if err := s.open(); err != nil {
		return err
	}
	if err := s.checkWhole(); err != nil {
		return err
	}
	if s.self().Voter && s.voters() == 1 {
		return errors.New(errors.KindInvalid, "node %s is the only voter of its cluster already: start it; "+
			"if its configuration is lost, run: dfs node adopt --data %s", s.Node, escape.ShellWord(s.dir))
	}
	return nil
}

// recoverableIdentity reads the identity of a locked data directory, and refuses one that needs no recovery.
func recoverableIdentity(dir string) (*identity.Record, error) {
	record, err := identity.Read(dir)
	if err != nil {
		return nil, err
	}
	if record.Cluster == "" || !record.Lives {
		return nil, errors.New(errors.KindInvalid, "node %s in %s has never been part of a running cluster: there is nothing to recover",
			record.Node, dir)
	}
	finished, err := logcut.Finish(dir, record)
	if finished {
		return nil, errors.New(errors.KindInvalid, "an interrupted cut is now finished, so node %s needs no other recovery: "+
			"start it (see %s)", record.Node, cutplan.Guide)
	}
	return record, err
}

// readLog reads every entry: each must be good, and the last configuration among them counts.
func (s *Survivor) readLog() error {
	log := s.stores.Log
	newest, err := s.stores.NewestSnapshot()
	if err != nil {
		return err
	}
	var conf raft.Configuration
	if newest != nil {
		conf, s.LastIndex, s.LastTerm = newest.Configuration, newest.Index, newest.Term
	}
	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	replay, err := logcut.NewReplay(s.dev)
	if err != nil {
		return err
	}
	for i := first; i > 0 && i <= last; i++ {
		var l raft.Log
		if err := log.GetLog(i, &l); err != nil {
			return errors.New(errors.KindOf(err), "log entry %d, of %d up to %d, cannot be read: %w", i, first, last, err)
		}
		if err := replay.Apply(&l); err != nil {
			return err
		}
		if l.Type == raft.LogConfiguration {
			conf = raft.DecodeConfiguration(l.Data)
		}
		if l.Index > s.LastIndex {
			s.LastIndex, s.LastTerm = l.Index, l.Term
		}
		if !l.AppendedAt.IsZero() { // the entry of a recovery has no time
			s.LastTime = l.AppendedAt
		}
	}
	s.state = replay.State()
	for _, server := range conf.Servers {
		m := memberOf(server)
		m.Self = server.ID == s.record.ServerID()
		s.Members = append(s.Members, m)
	}
	return nil
}

// checkWhole refuses a node that could not go on alone.
func (s *Survivor) checkWhole() error {
	dev, dir := s.dev, s.dir
	s.Checkpoint, _ = dev.Meta()
	copying, err := replsync.CopyUnfinished(dir, dev, s.LastIndex)
	if err != nil {
		return err
	}
	switch {
	case copying || s.Checkpoint < s.stores.SnapshotIndex():
		return errors.New(errors.KindCorrupt, "node %s was copying from another node and does not hold everything: recover from another node's data directory", s.Node)
	case s.self() == nil:
		return errors.New(errors.KindInvalid, "node %s is no member of the cluster by the newest configuration that %s holds: recover from a member's data directory", s.Node, dir)
	}
	return nil
}

func (s *Survivor) self() *Member {
	for i := range s.Members {
		if s.Members[i].Self {
			return &s.Members[i]
		}
	}
	return nil
}

func (s *Survivor) voters() (count int) {
	for _, m := range s.Members {
		if m.Voter {
			count++
		}
	}
	return count
}

// Recover makes the node the one member of a new cluster, durably, and returns that cluster's id. It takes
// effect at the node's next start.
func (s *Survivor) Recover() (cluster string, err error) {
	term, err := s.stores.Term()
	if err != nil {
		return "", err
	}
	next := s.record.Recover(s.self().Address, s.LastIndex, max(term, s.LastTerm))
	return next.Cluster, identity.Save(s.dir, next)
}
