package identity

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
)

// Self is the identity of an open data directory. It is safe for concurrent use.
type Self struct {
	dir      string
	commit   func(change func() error) error
	promised atomic.Bool // Record.Lives is durable

	mu     sync.Mutex
	record Record
}

// NewSelf takes over the record of dir. Every change of the file runs through commit, where tests cut the power.
func NewSelf(dir string, record *Record, commit func(change func() error) error) *Self {
	s := &Self{dir: dir, commit: commit, record: *record}
	s.promised.Store(record.Lives)
	return s
}

// Record returns a copy of the current record.
func (s *Self) Record() *Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return new(s.record)
}

// Cluster returns the cluster id in hex, or "" while there is none.
func (s *Self) Cluster() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record.Cluster
}

// ServerID returns the node's Raft id.
func (s *Self) ServerID() raft.ServerID { return s.Record().ServerID() }

// MarkPromised sets Record.Lives durably. It must return before the first entry or vote is stored.
func (s *Self) MarkPromised() error {
	if s.promised.Load() {
		return nil
	}
	if err := s.update(func(r *Record) { r.Lives = true }); err != nil {
		return err
	}
	s.promised.Store(true)
	return nil
}

// update changes the file, and then the record in memory.
func (s *Self) update(change func(*Record)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.record
	change(&next)
	if err := s.commit(func() error { return Save(s.dir, &next) }); err != nil {
		return err
	}
	s.record = next
	return nil
}

// WriteFirstConfiguration writes a founder's first log entry, once. Every founder writes the same entry, so any
// majority of them can start. A term above 1 shows that the cluster has run.
func (s *Self) WriteFirstConfiguration(stores *raftlog.Stores) error {
	record := s.Record()
	if len(record.Founders) == 0 || stores.SnapshotIndex() > 0 {
		return nil
	}
	last, err := stores.Log.LastIndex()
	if err != nil {
		return err
	}
	if term, err := stores.Term(); err != nil || last > 0 || term > 1 {
		return err
	}
	return stores.WriteConfiguration(1, 1, record.FirstMembers())
}

// WriteRecoveredConfiguration writes the entry that Record.Recovered describes, once.
func (s *Self) WriteRecoveredConfiguration(stores *raftlog.Stores, log *slog.Logger) error {
	record := s.Record()
	r := record.Recovered
	if r == nil {
		return nil
	}
	last, err := stores.Log.LastIndex()
	if err != nil {
		return err
	}
	last = max(last, stores.SnapshotIndex())
	switch {
	case last >= r.Index:
		return nil
	case last != r.Index-1:
		return errors.New(errors.KindCorrupt, "this node was recovered with %d log entries, but only %d are there: "+
			"recover it again to go on without the rest", r.Index-1, last)
	}
	log.Warn("this node is the one member of a recovered cluster", "cluster", record.Cluster, "from", r.From, "entries", last)
	return stores.WriteConfiguration(r.Index, r.Term, record.FirstMembers())
}

// FirstMembers returns the first configuration of the record's cluster, or nil on a node that has joined it.
func (id *Record) FirstMembers() (servers []raft.Server) {
	if r := id.Recovered; r != nil {
		return []raft.Server{Founder{id.Node, r.Address, id.Incarnation}.voter()}
	}
	for _, f := range id.Founders {
		servers = append(servers, f.voter())
	}
	return servers
}

func (f Founder) voter() raft.Server {
	return raft.Server{Suffrage: raft.Voter, ID: ServerID(f.Node, f.Incarnation),
		Address: ServerAddress(f.Address, f.Incarnation)}
}
