package raftstore

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/logcut"
	"dfs/internal/vocab/cutplan"
)

// For dfs's own packages: Redo applies a stopped node's log to Device, up to the first entry that is missing or damaged,
// and returns the state there. It uses Dir, Device and Logger, and only reads Dir. The summary lacks the node and the
// cluster if node.json is unreadable.
func (o *Options) Redo(ctx context.Context) (*blockstore.State, cutplan.Summary, error) {
	state, summary, err := logcut.Redo(ctx, logcut.Config{Dir: o.Dir, Device: completeDevice(o.Device), Logger: o.Logger})
	if record, err := identity.Read(o.Dir); err == nil {
		summary.Node, summary.Cluster = string(record.Node), record.Cluster
	}
	return state, summary, err
}
