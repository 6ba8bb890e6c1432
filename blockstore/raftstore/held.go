package raftstore

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

const (
	// heldInterval is the time between two rounds of reclaiming, and between two measurements on the leader.
	heldInterval = time.Second
	// reclaimWait is how long SettleHeld waits for the replicas to free the blocks of deleted snapshots.
	reclaimWait = 2 * time.Second
	// usageWait is how long a member may take to report what it has not reclaimed.
	usageWait = 500 * time.Millisecond
)

// heldSpace frees the blocks of deleted snapshots on this replica. On the leader it also keeps State.Held exact.
type heldSpace struct {
	view       *clusterView
	proposer   *proposer
	applier    *applier.Applier
	dev        blockstore.SnapshotDevice
	peers      replsync.Fetcher
	checkpoint func(ctx context.Context) error
	log        *slog.Logger
}

// SnapshotUsage counts what this replica stores for snapshots.
func (h *heldSpace) SnapshotUsage() blockstore.SnapshotUsage {
	usage, _ := h.measure()
	return usage
}

// measure returns the device's counts, and State.Charged at the same log index.
func (h *heldSpace) measure() (usage blockstore.SnapshotUsage, charged uint64) {
	h.applier.Paused(func(s *blockstore.State) { usage, charged = h.dev.SnapshotUsage(), s.Charged() })
	return usage, charged
}

// reclaimLoop frees blocks until ctx ends.
func (h *heldSpace) reclaimLoop(ctx context.Context) {
	tick := time.NewTicker(heldInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-h.applier.SnapshotChanges():
		case <-ctx.Done():
			return
		}
		if err := h.reclaim(ctx); err != nil && ctx.Err() == nil {
			h.log.Warn("the space of deleted snapshots is not free yet; trying again", "err", err)
		}
	}
}

// reclaim works until the device has nothing to free. An unsettled replica frees nothing, because it may hold layers of
// snapshots that it has yet to apply.
func (h *heldSpace) reclaim(ctx context.Context) error {
	for ctx.Err() == nil && h.applier.Progress.Settled() && !h.applier.Stopped() {
		more, err := h.dev.Reclaim()
		switch {
		case errors.Is(err, errors.KindUnavailable): // a copy has begun
			return nil
		case err != nil:
			h.applier.Die(errors.New(errors.KindOf(err), "the device failed while it freed the space of snapshots: %w", err))
			return nil
		case more:
		case !h.everDeleted() || !h.applier.CheckpointWanted() || h.applier.Held():
			return nil
		default:
			if err := h.checkpoint(ctx); err != nil {
				return err
			}
			if err := retry.Sleep(ctx, heldInterval/20); err != nil { // bounds the rate of checkpoints
				return err
			}
		}
	}
	return nil
}

func (h *heldSpace) everDeleted() (deleted bool) {
	h.applier.View(func(s *blockstore.State, _ uint64) { deleted = s.LastDeletion() > 0 })
	return deleted
}

// settleLoop keeps State.Held exact until ctx ends. It is work for leading.Run.
func (h *heldSpace) settleLoop(ctx context.Context, _ uint64) {
	for retry.Sleep(ctx, heldInterval) == nil {
		if _, err := h.settle(ctx); err != nil && h.view.Leadership().Self && ctx.Err() == nil {
			h.log.Warn("cannot record the space that snapshots hold; trying again", "err", err)
		}
	}
}

// SettleHeld is blockstore.SnapshotReplica's. It waits briefly for the blocks of deleted snapshots to become free.
func (h *heldSpace) SettleHeld(ctx context.Context) error {
	for deadline := time.Now().Add(reclaimWait); ; {
		unreclaimed, err := h.settle(ctx)
		if err != nil || unreclaimed == 0 || time.Now().After(deadline) {
			return err
		}
		if err := retry.Sleep(ctx, reclaimWait/20); err != nil {
			return err
		}
	}
}

// settle proposes what the snapshots hold, plus the most that any reachable replica has not reclaimed.
func (h *heldSpace) settle(ctx context.Context) (unreclaimed uint64, err error) {
	var held uint64
	h.applier.View(func(s *blockstore.State, _ uint64) { held = s.Held() })
	if held == 0 || !h.applier.Progress.Settled() {
		return 0, nil
	}
	usage, charged := h.measure()
	if unreclaimed = usage.Unreclaimed; held > usage.Held+unreclaimed && h.everDeleted() {
		unreclaimed = max(unreclaimed, h.unreclaimedByPeers(ctx))
	}
	if held == usage.Held+unreclaimed {
		return unreclaimed, nil
	}
	ctx, cancel := context.WithTimeout(ctx, reclaimWait)
	defer cancel()
	res, err := h.proposer.Propose(ctx, blockstore.SetHeldCommand(blockstore.HeldMeasurement{Blocks: usage.Held + unreclaimed, Charged: charged}))
	if err != nil {
		return 0, err
	}
	return unreclaimed, res.Err
}

// unreclaimedByPeers returns the greatest count among the members that reply. A member that is down reclaims when it is
// back.
func (h *heldSpace) unreclaimedByPeers(ctx context.Context) (most uint64) {
	ctx, cancel := context.WithTimeout(ctx, usageWait)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex
	for _, addr := range h.view.peerAddresses() {
		wg.Go(func() {
			if usage, err := h.peers.Usage(ctx, addr); err == nil {
				mu.Lock()
				defer mu.Unlock()
				most = max(most, usage.Unreclaimed)
			}
		})
	}
	wg.Wait()
	return most
}
