package prefetch

import (
	"context"
	"sync/atomic"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

const (
	// batchInodes is the usual limit of a batch.
	batchInodes = 256
	// runningMax bounds the batches in progress, and usually the reads of data too.
	runningMax = 8
	// waitMax is how long after its start a batch is waited for. It may be stuck on a block that the waiter does not need.
	waitMax = 250 * time.Millisecond
	// movingWaitMax replaces waitMax while the batch is arriving, because the waiter would fetch its file a second time.
	movingWaitMax = 4 * progress.WindowTime
)

// Need is what an operation needs of an inode.
type Need uint8

// The needs. Data and Exclusive include Attrs.
const (
	Attrs     Need = iota // the shared lock and the inode
	Data                  // the content of a small file
	Exclusive             // the exclusive lock
	needs
)

func (n Need) mode() lockserver.Mode {
	if n == Exclusive {
		return lockserver.Exclusive
	}
	return lockserver.Shared
}

// Batch is the prefetch of one group, or of some directories of a walk, for one need.
type Batch struct {
	group    group    // of a walk: all cookies
	walk     *walk    // nil for a group
	dirs     []subdir // one for a slice, and none for a range
	need     Need
	takeover bool // it may revoke locks; other batches take only free ones

	started    time.Time
	patience   time.Duration              // how long after its start it is waited for
	arrived    func(int64, time.Duration) // ends the claim of its inodes on the Budget
	meter      progress.Meter
	after      *Batch // a running batch of the same group, or nil
	done       chan struct{}
	size, used atomic.Int32
	missed     int // files of the group that were missed after the batch; guarded by groups.mu
}

func (b *Batch) isRange() bool { return len(b.dirs) == 0 }

// begin claims the budget for so many inodes.
func (b *Batch) begin(budget *Budget, inodes int) {
	b.started = time.Now()
	b.done = make(chan struct{})
	b.arrived = budget.Begin(int64(inodes) * budget.bytesPerInode())
	budget.batches.Add(1)
}

func (b *Batch) finish(budget *Budget) {
	budget.batches.Add(-1)
	close(b.done)
}

// Wait returns when the batch has finished or is overdue, or when ctx ends. b may be nil.
func (b *Batch) Wait(ctx context.Context) {
	if !b.isRunning() {
		return
	}
	overdue := time.NewTimer(b.patience - time.Since(b.started))
	defer overdue.Stop()
	for {
		select {
		case <-b.done:
			return
		case <-ctx.Done():
			return
		case <-overdue.C:
		}
		if waited := time.Since(b.started); waited >= min(b.patience+b.meter.Excused(), movingWaitMax) {
			return
		}
		overdue.Reset(progress.Tick)
	}
}

// isRunning reports whether the batch may still bring something. b may be nil.
func (b *Batch) isRunning() bool { return b != nil && !chans.Closed(b.done) }
