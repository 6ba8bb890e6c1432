package raftstore

import (
	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/raftlog"
	basemembership "dfs/internal/vocab/membership"
)

// For dfs's own packages: Inspect describes a stopped node, and returns the state at the end of its log. It uses Dir,
// Device and Logger. It fails unless the node is whole, or has other voters.
func (o *Options) Inspect() (*blockstore.State, basemembership.Stored, error) {
	s := &Survivor{dir: o.Dir, dev: completeDevice(o.Device), log: o.Logger}
	defer s.Close()
	if err := s.open(); err != nil {
		return nil, basemembership.Stored{}, err
	}
	found := basemembership.Stored{Node: s.Node, Cluster: s.Cluster, LogKind: string(raftlog.KindIn(o.Dir)),
		LastIndex: s.LastIndex, Written: s.LastTime}
	recovery := s.record.Recovered
	startsAlone := recovery != nil && s.LastIndex < recovery.Index
	for _, m := range s.Members {
		if m.Self {
			found.Address = m.Address
		} else if m.Voter && !startsAlone {
			found.OtherVoters = append(found.OtherVoters, string(m.ID))
		}
	}
	if len(found.OtherVoters) > 0 {
		return s.state, found, nil
	}
	return s.state, found, s.checkWhole()
}
