package raftstore

import (
	"bytes"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
)

// beforeAppend is raftlog.Config.BeforeAppend.
func (n *Node) beforeAppend(logs []*raft.Log) error {
	r := n.raft.Load()
	if r == nil {
		return nil
	}
	if r.State() != raft.Leader {
		n.intake.waitBacklog(r) // raftnet has verified a follower's entries
		return nil
	}
	if err := n.verifyProposals(r, logs); err != nil {
		return err
	}
	n.transport.SendEarly(r, logs)
	return nil
}

// verifyProposals is the leader's last check before entries reach any log. After an error raft fails their proposals,
// and steps down.
func (n *Node) verifyProposals(r *raft.Raft, logs []*raft.Log) error {
	for _, l := range logs {
		if l.Type == raft.LogConfiguration {
			continue // raft has only just encoded it, and would adopt it even after an error
		}
		if err := raftlog.VerifyEntry(l); err != nil {
			n.transport.FoundDamage(r, l.Index, err)
			return errors.New(errors.KindUnavailable, "log entry %d was damaged in the leader's memory", l.Index)
		}
	}
	return nil
}

// reload is applier.Applier.Reload.
func (n *Node) reload(damaged *raft.Log, cause error) *raft.Log {
	n.stores.DropCached()
	stored := new(raft.Log)
	isSound := n.stores.ReadEntry(damaged.Index, stored) == nil && raftlog.VerifyEntry(stored) == nil
	if !isSound || stored.Term != damaged.Term || bytes.Equal(stored.Data, damaged.Data) {
		return nil
	}
	if r := n.raft.Load(); r != nil {
		n.transport.FoundDamage(r, damaged.Index, cause)
	}
	return stored
}
