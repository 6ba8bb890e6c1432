package raftstore

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/logcut"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/standby"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/base/errors"
	basemembership "dfs/internal/vocab/membership"
)

// Stopped returns the node in Dir, which must not run. ProbeQuorum also uses Dial, and the
// other calls use Device and Logger.
func (o *Options) Stopped() logcut.Stopped { return stoppedNode{o} }

type stoppedNode struct{ *Options }

func (o stoppedNode) Inspect() (*blockstore.State, basemembership.Stored, error) {
	s := &Survivor{dir: o.Dir, dev: o.Device, log: o.Logger}
	defer s.Close()
	if err := s.open(); err != nil {
		return nil, basemembership.Stored{}, err
	}
	found := basemembership.Stored{Node: s.Node, Cluster: s.Cluster, LogKind: string(raftlog.KindIn(o.Dir)),
		Incarnation: s.record.Incarnation.String(), LastIndex: s.LastIndex, Written: s.LastTime}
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

func (o stoppedNode) Redo(ctx context.Context) (*blockstore.State, cutplan.Summary, error) {
	state, summary, err := logcut.Redo(ctx, logcut.Config{Dir: o.Dir, Device: o.Device, Logger: o.Logger})
	if record, err := identity.Read(o.Dir); err == nil {
		summary.Node, summary.Cluster = string(record.Node), record.Cluster
	}
	return state, summary, err
}

func (o stoppedNode) Recover() (string, error) {
	s := &Survivor{dir: o.Dir, dev: o.Device, log: o.Logger}
	defer s.Close()
	if err := s.open(); err != nil {
		return "", err
	}
	if err := s.checkWhole(); err != nil {
		return "", err
	}
	return s.Recover()
}

func (o stoppedNode) Follow(link standbyfeed.Link,
	open func(node, incarnation string, create bool) (blockstore.Device, error)) error {
	return standby.Serve(link, standby.Config{Dir: o.Dir, Logger: o.Logger, SnapshotLogger: newRaftLogger(o.Logger, "snapshots"),
		Lock: lockDir,
		OpenDevice: func(owner *identity.Record, isDraft bool) (blockstore.Device, error) {
			return open(string(owner.Node), owner.Incarnation.String(), isDraft)
		}})
}

func (o stoppedNode) PlanCut(others []string) (*logcut.Plan, error) {
	lock, err := lockDir(o.Dir)
	if err != nil {
		return nil, err
	}
	record, err := recoverableIdentity(o.Dir)
	if err != nil {
		lock.Close()
		return nil, err
	}
	return logcut.Open(logcut.Config{Dir: o.Dir, Lock: lock, Record: record, Device: o.Device,
		Others: others, Logger: o.Logger})
}

func (o stoppedNode) PlanStandbyCut(node, incarnation string) (*logcut.Plan, error) {
	record, err := identity.Read(o.Dir)
	if err != nil && !errors.Is(err, errors.KindTooNew) {
		record = &identity.Record{Node: blockstore.NodeID(node), Lives: true}
		err = record.Incarnation.UnmarshalText([]byte(incarnation))
	}
	if err != nil {
		return nil, err
	}
	return logcut.Open(logcut.Config{Dir: o.Dir, Record: record, Device: o.Device, Logger: o.Logger})
}

func (o stoppedNode) ProbeQuorum(ctx context.Context) (cutplan.Quorum, error) {
	return logcut.ProbeQuorum(ctx, o.Dir, o.Dial)
}
