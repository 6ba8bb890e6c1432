package raftstore

import (
	"context"

	"github.com/hashicorp/raft"

	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/blockstore/standbyfeed"
)

// Auditor returns this replica's part in a comparison.
func (n *Node) Auditor() *replsync.Auditor { return n.replica.Auditor(auditHost{n.checkpointer}) }

// Standbys returns this replica's side of its standbys.
func (n *Node) Standbys() standbyfeed.Source { return &n.feeder }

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
