package storage

import (
	"cmp"
	"context"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/pool"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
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
		part, r, wait := k.nextPull()
		if r == nil {
			select {
			case <-k.wakePulls:
			case <-time.After(wait):
			case <-ctx.Done():
			}
			continue
		}
		missing, err := k.pull(ctx, part)
		k.mu.Lock()
		current := k.repairs[part] == r
		if current {
			r.retryAt, k.copies[part].pulled = time.Now().Add(r.backoff.Next()), true
			r.noSpace = errors.Is(err, errors.KindNoSpace)
			k.schedule(part, true)
		}
		k.mu.Unlock()
		if current && ctx.Err() == nil && (err != nil || missing != "") {
			k.log.Warn("a copy stays incomplete for now", "segment", part, "slots", missing.Count(), "error", err)
		}
	}
}

// nextPull chooses the due repair whose segment has the fewest spare shards. If none is due, it says when one is.
func (k *keeper) nextPull() (part slot.Part, next *repair, wait time.Duration) {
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
		spare := spareShards(k.copies[id].segment, locations)
		if next == nil || cmp.Or(cmp.Compare(spare, fewest), id.Compare(part)) < 0 {
			part, next, fewest = id, r, spare
		}
	}
	return part, next, wait
}

// spareShards estimates the failures that a segment survives. It counts twins too.
func spareShards(s *table.Segment, locations map[slot.DiskID]pool.Location) int {
	var complete [slot.WidthMax + 1]int // by width
	spare := table.NoLayout
	for _, c := range s.Copies {
		if width := c.Shard.Width(); c.Complete() && !locations[c.Disk].Down {
			complete[width]++
			spare = max(spare, complete[width]-width)
		}
	}
	return spare
}

// sources returns the copies from which own may pull.
func (k *keeper) sources(own listedCopy) (from []pool.Location) {
	locations := k.drive.service.locations()
	for _, c := range own.segment.Copies {
		// A damaged slot of this copy may have the blocks that the other copies lack.
		if l, ok := locations[c.Disk]; ok && (c != *own.Copy || !c.Pending) {
			l.Shard, l.Incomplete = c.Shard, !c.Complete() || c == *own.Copy
			from = append(from, l)
		}
	}
	return from
}

// pull fetches and syncs the slots that a copy lacks. It returns those that the copies have not supplied.
func (k *keeper) pull(ctx context.Context, part slot.Part) (missing slot.Set, err error) {
	c, listed := k.lookup(part)
	if !listed {
		return "", nil
	}
	if k.mayBeNamesake(part) {
		if err := k.ruleOutNamesake(ctx, c); err != nil {
			return c.segment.Held(), err
		}
		defer k.recheck(part, c.segment.Held()) // as for any unlisted copy that is taken in
	}
	if err := k.disk.Create(ctx, part, c.ID); err != nil {
		return "", err
	}
	held, err := k.disk.Held(ctx, part)
	if missing = c.segment.Held().Minus(held); err != nil || missing == "" {
		return "", err
	}
	service, written := k.drive.service, []int(nil)
	sync := func() error {
		err := k.disk.Sync(ctx, part, slot.SetOf(written...))
		if err == nil && !c.Pending {
			k.drive.repairedSlots.Add(uint64(len(written)))
		}
		written = nil
		return ignoreFreed(err)
	}
	missing, err = service.opt.Cluster.Pull(ctx, k.sources(c), part, missing, func(s *poolrpc.Slot) error {
		if err := k.write(ctx, s); err != nil {
			return ignoreFreed(err)
		}
		bytes := s.Rows().Count() * slot.BlockSize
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
func ignoreFreed(err error) error { return errors.Ignore(err, errors.KindStale) }
