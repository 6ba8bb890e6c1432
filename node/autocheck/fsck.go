package autocheck

import (
	"cmp"
	"context"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/pace"
	"dfs/internal/base/retry"
	"dfs/internal/client/checkrecord"
	"dfs/internal/wire/checkpb"
	"dfs/internal/wire/snapshotpb"
	"dfs/wal"
)

const (
	// noSession owns the check's snapshot. No session ever has this number, so a leader of any release removes the
	// snapshot as abandoned, unless it runs the check itself.
	noSession = 999_999_999_999_999
	// poolSetbacks attempts take about a day. So long fsck waits for pool disks that are off, or that are being healed.
	poolSetbacks = 29
	// roomInterval is the time between two looks at the free space while the snapshot exists.
	roomInterval = 250 * time.Millisecond
	// ampleBlocks of free space outlast several seconds of the fastest writers.
	ampleBlocks = 8 << 30 / wal.BlockSize
)

func snapshotName() string { return snapshotpb.TemporaryName("autocheck", noSession) }

// Uses reports whether a running check reads the named snapshot.
func (r *Runner) Uses(snapshot string) bool {
	return r.usesSnapshot.Load() && snapshot == snapshotName()
}

// runFsck checks a snapshot of its own. The file system is consistent at every log index, so no mount has to flush.
func (r *Runner) runFsck(ctx context.Context, before checkrecord.Record) error {
	if before.Compare.Differs() || before.Compare.Pass.Differs() {
		return errors.New(errors.KindAgain, "the replicas differ, so the leader's may be wrong")
	}
	start := r.measure()
	if start.hasPool && before.Fsck.Setbacks < poolSetbacks && !r.Pool.IsWhole() {
		return errors.New(errors.KindAgain, "the pool lacks a disk, or is healing")
	}
	if err := r.checkRoom(ctx, start); err != nil {
		return err
	}
	r.usesSnapshot.Store(true)
	defer r.usesSnapshot.Store(false)
	taken, err := r.Replica.Propose(ctx, blockstore.CreateSnapshotCommand(snapshotName(), time.Now()))
	if err = cmp.Or(err, taken.Err); err != nil {
		return err
	}
	checking, stop := context.WithCancelCause(ctx)
	var guard sync.WaitGroup
	defer guard.Wait()
	defer stop(nil)
	guard.Go(func() {
		stop(r.awaitShortage(checking, start))
		r.usesSnapshot.Store(false)
		// Else RemoveAbandoned does it, up to a second later.
		_, _ = r.Replica.Propose(ctx, blockstore.DeleteSnapshotCommand(blockstore.View(taken.Index)))
	})
	report, err := r.Fsck(checking, blockstore.View(taken.Index), pace.Start())
	if err = cmp.Or(context.Cause(checking), err); err != nil {
		return err
	}
	result := &checkpb.FsckResult{Index: taken.Index, Omitted: report.Dropped}
	for _, p := range report.Problems {
		result.Kinds = append(result.Kinds, string(p.Kind))
	}
	return r.noteFsck(ctx, result)
}

// usage is the replica's account of space.
type usage struct {
	store   blockstore.Space
	held    uint64 // blocks of the store that only snapshots need
	hasPool bool
}

func (r *Runner) measure() (u usage) {
	r.Replica.View(func(s *blockstore.State, _ uint64) {
		u = usage{store: s.Space(), held: s.Held(), hasPool: s.Features().Has(blockstore.FeaturePool)}
	})
	return u
}

func (r *Runner) awaitShortage(ctx context.Context, start usage) error {
	for retry.Sleep(ctx, roomInterval) == nil {
		if err := r.checkRoom(ctx, start); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// checkRoom fails if a snapshot could get in the way. Under a snapshot, removing a file frees nothing, an overwrite needs
// room, and a writer that finds none has absent sessions fenced for their reservations.
func (r *Runner) checkRoom(ctx context.Context, start usage) error {
	now := r.measure()
	taken := min(now.store.UsedBlocks+now.store.ReservedBlocks, now.store.CapacityBlocks)
	free := now.store.CapacityBlocks - taken
	switch {
	case isNearlyFull(taken, free):
		return errors.New(errors.KindNoSpace, "the store is too full for a snapshot")
	case now.held > start.held+free/4: // as when large files pass through the store to the pool
		return errors.New(errors.KindNoSpace, "its snapshot held too much of the store, because files were changing")
	case !now.hasPool:
		return nil
	}
	used, available, err := r.Pool.Blocks(ctx)
	if err == nil && isNearlyFull(used, available) {
		return errors.New(errors.KindNoSpace, "the pool has too little room for a snapshot")
	}
	return err
}

func isNearlyFull(used, free uint64) bool { return free < min((used+free)/10, ampleBlocks) }
