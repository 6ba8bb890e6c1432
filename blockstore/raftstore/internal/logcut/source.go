package logcut

import (
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
)

// source is the log of one data directory.
type source struct {
	*raftlog.Readable
	dir          string
	terms        []terms // of the readable entries of each fragment
	last         uint64  // the highest index, readable or not
	lastDamaged  uint64
	members      []raft.Server // of the newest readable configuration
	membersIndex uint64
	lock         *os.File // may be nil
}

// openSource reads the entries from index first on, and all after the newest manifest.
func openSource(dir string, first uint64) (*source, error) {
	readable, err := raftlog.OpenReadable(dir)
	if err != nil {
		return nil, err
	}
	s := &source{Readable: readable, dir: dir}
	if n := len(s.Manifests); n > 0 {
		s.members, s.membersIndex = s.Manifests[n-1].Configuration.Servers, s.Manifests[n-1].Index
	}
	first = min(first, s.membersIndex)
	for _, f := range s.Fragments {
		if err := s.scan(f, first); err != nil {
			s.close()
			return nil, err
		}
	}
	return s, nil
}

func (s *source) scan(f raftlog.Fragment, first uint64) error {
	found := terms{}
	s.terms = append(s.terms, found)
	for _, index := range f.Indexes {
		if index < first {
			continue
		}
		s.last = max(s.last, index)
		var l raft.Log
		if err := f.Get(index, &l); errors.Is(err, errors.KindCorrupt) {
			s.lastDamaged = max(s.lastDamaged, index)
			continue
		} else if err != nil {
			return err
		}
		found[index] = l.Term
		if l.Type == raft.LogConfiguration && index >= s.membersIndex && raftlog.VerifyEntry(&l) == nil {
			s.members, s.membersIndex = raft.DecodeConfiguration(l.Data).Servers, index
		}
	}
	return nil
}

// openOther opens the log of another stopped member of own's cluster.
func openOther(dir string, own *identity.Record, first uint64) (*source, error) {
	record, err := identity.Read(dir)
	switch {
	case err != nil:
		return nil, err
	case own.Recovered != nil && record.Cluster == own.Recovered.From:
		return nil, errors.New(errors.KindForeign, "node %s has already been recovered from the cluster of %s, so their "+
			"logs no longer match: start the node, or leave that directory out", own.Node, dir)
	case record.Cluster != own.Cluster:
		return nil, errors.New(errors.KindForeign, "%s belongs to cluster %q, not to %q: leave it out",
			dir, record.Cluster, own.Cluster)
	}
	// Unlike node.lock, this lock needs no write access. A bolt log has no such directory, and locks its file.
	lock, err := lockfile.LockDir(filepath.Join(dir, "raft", "log"))
	if errors.Is(err, errors.KindBusy) {
		return nil, errors.New(errors.KindBusy, "the log in %s is in use: stop node %s, and name it only once", dir, record.Node)
	}
	s, err := openSource(dir, first)
	if err != nil {
		lock.Close()
		return nil, err
	}
	s.lock = lock
	if len(s.Fragments) == 0 {
		s.close()
		return nil, errors.New(errors.KindInvalid, "%s has no log: copy its node.json and all of raft, or leave it out", dir)
	}
	return s, nil
}

func (s *source) close() {
	s.Close()
	s.lock.Close()
}

// termAt returns the term of a committed entry, or 0 if it is unknown.
func (s *source) termAt(index uint64) (term uint64) {
	for _, m := range s.Manifests {
		if m.Index == index {
			return m.Term
		}
	}
	if len(s.terms) == 1 { // otherwise a fragment may hold entries that were replaced
		return s.terms[0][index]
	}
	return 0
}

// unreadableEnd returns the highest index of which the directory has a trace, but no entry.
func (s *source) unreadableEnd() uint64 {
	end := s.lastDamaged
	for _, m := range s.Manifests {
		end = max(end, m.Index)
	}
	return end
}

// highestTerm returns the highest term that the directory shows.
func (s *source) highestTerm() uint64 {
	term := raftlog.ReadableTerm(s.dir)
	for _, m := range s.Manifests {
		term = max(term, m.Term)
	}
	for _, t := range s.terms {
		term = max(term, t.last().Term)
	}
	return term
}

// membersOf returns the newest configuration that the directory of record shows, or nil.
func (s *source) membersOf(record *identity.Record) []raft.Server {
	recoveryIsNewer := record.Recovered != nil && record.Recovered.Index > s.membersIndex
	if s.members == nil || recoveryIsNewer {
		return record.FirstMembers()
	}
	return s.members
}

// sources are the node's own log, and then those of other members.
type sources []*source

// read returns the first valid copy of an entry, or else any copy, and where it is from.
func (all sources) read(index, term uint64) (entry *raft.Log, from *source, err error) {
	for _, s := range all {
		for i, f := range s.Fragments {
			if s.terms[i][index] != term {
				continue
			}
			entry, from = new(raft.Log), s
			if err := f.Get(index, entry); err != nil {
				return nil, nil, errors.New(errors.KindIO, "an entry was readable a moment ago; check the disk: %w", err)
			}
			if raftlog.VerifyEntry(entry) == nil {
				return entry, from, nil
			}
		}
	}
	return entry, from, nil
}
