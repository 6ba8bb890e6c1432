package raftstore

import (
	"context"

	"dfs/blockstore/raftstore/internal/logcut"
	"dfs/internal/vocab/cutplan"
)

// For dfs's own packages: PlanCut plans the recovery of a stopped node whose log is damaged; see package logcut. It uses
// Dir, Device and Logger. others are data directories of other members, whose logs fill holes.
func (o *Options) PlanCut(others []string) (cutplan.Plan, error) {
	lock, err := lockDir(o.Dir)
	if err != nil {
		return nil, err
	}
	record, err := recoverableIdentity(o.Dir)
	if err != nil {
		lock.Close()
		return nil, err
	}
	return logcut.Open(logcut.Config{Dir: o.Dir, Lock: lock, Record: record, Device: completeDevice(o.Device),
		Others: others, Logger: o.Logger})
}

// For dfs's own packages: ProbeQuorum finds out whether the cluster of a failed node runs without it. It uses Dir and Dial.
func (o *Options) ProbeQuorum(ctx context.Context) (cutplan.Quorum, error) {
	return logcut.ProbeQuorum(ctx, o.Dir, o.Dial)
}
