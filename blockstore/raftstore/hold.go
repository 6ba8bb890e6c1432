package raftstore

import (
	"context"
	"time"

	"dfs/blockstore/raftstore/internal/applier"
	"dfs/internal/base/errors"
)

// holder stops a follower's apply for a consistent read.
type holder struct {
	view    *clusterView
	applier *applier.Applier
	intake  *intake
	limit   time.Duration // Limits.HoldMax
}

// HoldApply stops this replica's apply, so that every read until release sees the block store at the returned index.
//
// The hold ends by itself after Limits.HoldMax, when this node becomes the leader of others, or when more than
// Limits.CheckpointBytes are written. So check Held after the last read. A leader with other voters refuses a hold
// (KindBusy), because the group would stall.
func (h *holder) HoldApply(ctx context.Context) (index uint64, release func(), err error) {
	return h.holdAt(ctx, 0)
}

// HoldAt is HoldApply at exactly index, which it waits for. A replica that is beyond index is KindStale.
func (h *holder) HoldAt(ctx context.Context, index uint64) (release func(), err error) {
	if index == 0 {
		return nil, errors.New(errors.KindInvalid, "cannot hold at index 0")
	}
	_, release, err = h.holdAt(ctx, index)
	return release, err
}

// Held reports whether apply is held now.
func (h *holder) Held() bool { return h.applier.Held() }

func (h *holder) holdAt(ctx context.Context, at uint64) (uint64, func(), error) {
	if err := h.mayHold(); err != nil {
		return 0, nil, err
	}
	p := &h.applier.Progress
	if err := p.Wait(ctx, func() bool { return p.Settled() && !h.intake.backlogged() }); err != nil {
		return 0, nil, errors.New(errors.KindNotReached, "this replica is still catching up: %w", err)
	}
	index, release, err := h.applier.Hold(ctx, at, h.limit)
	if err != nil {
		return 0, nil, err
	}
	if err = h.mayHold(); err != nil { // the node may have become leader before the hold was set
		release()
	}
	return index, release, err
}

func (h *holder) mayHold() error {
	if h.view.isRaftLeader() && h.view.voterCount() > 1 {
		return errors.New(errors.KindBusy, "node %s is the leader: holding its apply would stop the group; ask a "+
			"follower", h.view.id)
	}
	return nil
}
