package standby

import (
	"context"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

const (
	// rereadPause is the least time between two periodic checks of the log.
	rereadPause = time.Hour
	// saveWait bounds the wait for the checkpoint that follows damage.
	saveWait = time.Minute
)

// RereadLog checks the log of the standby that follows, if there is one. Damage ends its run.
func (f *Feeder) RereadLog(ctx context.Context) error {
	client := f.follower.Load()
	if client == nil {
		return nil
	}
	if _, err := call[struct{}](ctx, client, "RereadLog", struct{}{}); err != nil {
		return errors.New(errors.KindOf(err), "the standby: %w; the node repairs or replaces it (see dfs status)", err)
	}
	return nil
}

// RereadLog may run beside the other calls.
func (s *feedService) RereadLog(_ struct{}, _ *struct{}) error {
	return withKind(s.replica.rereadLog())
}

// rereadLoop checks the log just after a change, so that an idle disk may sleep. Without one, it is as rare as a scrub.
func (r *replica) rereadLoop() {
	for retry.Sleep(r.life, rereadPause) == nil {
		applied := r.applier.Applied()
		idle, cancel := context.WithTimeout(r.life, limits.ScrubPause)
		_ = r.applier.Progress.Wait(idle, func() bool { return r.applier.Applied() > applied }) // both ends lead to a check
		cancel()
		if r.applier.Stopped() || r.rereadLog() != nil {
			return
		}
	}
}

// rereadLog checks the entries after the checkpoint, which nothing else reads again before an adopt needs them.
//
// The device has the changes of applied entries, so after damage a checkpoint saves those. Then the run ends. If the log
// still opens, the next run goes on from that checkpoint. Otherwise the node builds a new standby.
func (r *replica) rereadLog() error {
	checkpoint := r.stores.SnapshotIndex()
	last, _ := r.stores.Entries.LastIndex()
	damage := r.stores.Reread(checkpoint+1, last)
	if damage == nil {
		return nil
	}
	if isCutMeanwhile := r.stores.SnapshotIndex() != checkpoint; isCutMeanwhile {
		return r.rereadLog()
	}
	r.isLogDamaged.Store(true)
	ctx, cancel := context.WithTimeout(r.life, saveWait)
	defer cancel()
	for r.stores.SnapshotIndex() < last && r.failed.Load() == nil && retry.Sleep(ctx, pollPause) == nil {
		chans.Wake(r.appended)
		chans.Wake(r.hurry)
	}
	r.fail(damage)
	return damage
}

// savingDevice also wants checkpoints while the log is damaged.
type savingDevice struct {
	blockstore.Device
	isLogDamaged *atomic.Bool
}

func (d savingDevice) CheckpointWanted() bool {
	return d.isLogDamaged.Load() || d.Device.CheckpointWanted()
}
