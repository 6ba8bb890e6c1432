package filerpc

import (
	"context"

	"dfs/blockstore"
	"dfs/internal/errors"
)

// snapshotsOf adapts the released Holdable interface.
func snapshotsOf(replica Holdable) snapshotHolder {
	if r, ok := replica.(snapshotHolder); ok {
		return r
	}
	return noSnapshots{}
}

// noSnapshots refuses the wait with which each check of a snapshot begins.
type noSnapshots struct{ blockstore.SnapshotReplica }

func (noSnapshots) WaitApplied(context.Context, uint64) error {
	return errors.New(errors.KindNotSupported, "this node does not serve snapshots")
}
