package raftstore

import (
	"context"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/standby"
)

// For dfs's own packages: ForNode returns this replica's part in a comparison, and its side of the standbys.
func (n *Node) ForNode() standby.Parts {
	return standby.Parts{Auditor: n.replica.Auditor(auditHost{n.checkpointer}), Standbys: &n.feeder}
}

// auditHost implements replsync.Host.
type auditHost struct{ *checkpointer }

func (h auditHost) IsFollower() bool {
	r := h.view.raft()
	return r != nil && r.State() == raft.Follower
}

func (h auditHost) BetweenCheckpoints(ctx context.Context, f func() error) error {
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}
