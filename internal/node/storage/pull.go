package storage

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/internal/base/retry"
	"dfs/internal/pool"
	"dfs/internal/pool/poolrpc"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
)

const (
	pullSyncSlots = 256 // between two syncs of a pull
	pullRetryMax  = time.Hour
)

// repair exists while a copy lacks slots, on the disk or in the table.
type repair struct {
	missing    slot.Set // as of the last check
	reportable bool     // false while a pending copy's first pull has not ended
	noSpace    bool     // the last pull has failed for that reason
	retryAt    time.Time
	backoff    retry.Backoff
}

func newRepair() *repair { return &repair{backoff: retry.Backoff{Min: time.Second, Max: pullRetryMax}} }

// retryNow needs mu.
func (k *keeper) retryNow(r *repair) {
	r.retryAt = time.Time{}
	r.backoff.Reset()
	chans.Wake(k.wakePulls)
}

// retryPulls follows a change of the disks that could be sources.
func (k *keeper) retryPulls() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range k.repairs {
		k.retryNow(r)
	}
}

// resumePulls ends the wait of the repairs that have found the disk full.
func (k *keeper) resumePulls() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range k.repairs {
		if r.noSpace {
			r.noSpace = false
			k.retryNow(r)
		}
	}
}

// runPulls fills one copy at a time, so that a hard disk writes in order.
func (k *keeper) runPulls(ctx context.Context) {
	for ctx.Err() == nil && k.disk.Status().Failure == nil {
		segment, r, wait := k.nextPull()
		if r == nil {
			select {
			case <-k.wakePulls:
			case <-time.After(wait):
			case <-ctx.Done():
			}
			continue
		}
		missing, err := k.pull(ctx, segment)
		k.mu.Lock()
		current := k.repairs[segment] == r
		if current {
			r.retryAt, k.copies[segment].pulled = time.Now().Add(r.backoff.Next()), true
			r.noSpace = errors.Is(err, errors.KindNoSpace)
			k.schedule(segment, true)
		}
		k.mu.Unlock()
		if current && ctx.Err() == nil && (err != nil || missing != "") {
			k.log.Warn("a copy stays incomplete for now", "segment", segment, "slots", missing.Count(), "error", err)
		}
	}
}

// nextPull chooses the due repair whose segment has the fewest complete copies. If none is due, it says when one is.
func (k *keeper) nextPull() (segment slot.SegmentID, next *repair, wait time.Duration) {
	locations := k.drive.service.locations()
	k.mu.Lock()
	defer k.mu.Unlock()
	wait, fewest := pullRetryMax, 0
	for id, r := range k.repairs {
		if r.missing == "" {
			continue
		}
		if left := time.Until(r.retryAt); left > 0 {
			wait = min(wait, left)
			continue
		}
		complete := 0
		for _, c := range k.copies[id].segment.Copies {
			if c.Complete() && !locations[c.Disk].Down {
				complete++
			}
		}
		if next == nil || cmp.Or(cmp.Compare(complete, fewest), cmp.Compare(id, segment)) < 0 {
			segment, next, fewest = id, r, complete
		}
	}
	return segment, next, wait
}

// sources returns the copies, the most promising first. Equals are shuffled, which spreads the load.
func (k *keeper) sources(s *table.Segment) (from []pool.Location) {
	locations, copies := k.drive.service.locations(), slices.Clone(s.Copies)
	rand.Shuffle(len(copies), func(i, j int) { copies[i], copies[j] = copies[j], copies[i] })
	rank := func(c table.Copy) uint64 { return 2*fields.Bit(locations[c.Disk].Down) + fields.Bit(!c.Complete()) }
	slices.SortStableFunc(copies, func(a, b table.Copy) int { return cmp.Compare(rank(a), rank(b)) })
	for _, c := range copies {
		// A damaged slot of this disk may have the blocks that the other copies lack.
		if l, ok := locations[c.Disk]; ok && (c.Disk != k.id || !c.Pending) {
			from = append(from, l)
		}
	}
	return from
}

// pull fetches and syncs the slots that a copy lacks. It returns those that the copies have not supplied.
func (k *keeper) pull(ctx context.Context, segment slot.SegmentID) (missing slot.Set, err error) {
	c, listed := k.lookup(segment)
	if !listed {
		return "", nil
	}
	if err := k.disk.Create(ctx, segment, c.ID); err != nil {
		return "", err
	}
	held, err := k.disk.Held(ctx, segment)
	if missing = c.segment.Held().Minus(held); err != nil || missing == "" {
		return "", err
	}
	service, written := k.drive.service, []int(nil)
	sync := func() error {
		err := k.disk.Sync(ctx, segment, slot.SetOf(written...))
		if err == nil && !c.Pending {
			k.drive.repairedSlots.Add(uint64(len(written)))
		}
		written = nil
		return ignoreFreed(err)
	}
	missing, err = service.opt.Cluster.Pull(ctx, k.sources(c.segment), segment, missing, func(s *poolrpc.Slot) error {
		if err := k.write(ctx, s); err != nil {
			return ignoreFreed(err)
		}
		bytes := s.Mask.Count() * slot.BlockSize
		k.drive.pulledBytes.Add(uint64(bytes))
		service.traffic.pulling.wait(ctx, bytes)
		if written = append(written, s.Slot); len(written) == pullSyncSlots {
			return sync()
		}
		return nil
	})
	return missing, cmp.Or(err, sync())
}

// ignoreFreed drops the error for a slot that was freed during a pull.
func ignoreFreed(err error) error {
	if errors.Is(err, errors.KindStale) {
		return nil
	}
	return err
}
