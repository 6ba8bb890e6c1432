package storage

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/pool/slot"
	"dfs/internal/wire/poolpb"
)

const (
	checkBytes      = 1 << 20 // what a routine check counts as: a seek and a summary
	checkRetryPause = 200 * time.Millisecond
)

// runChecks compares scheduled copies with the table, until ctx ends or the disk fails.
func (k *keeper) runChecks(ctx context.Context) {
	for ctx.Err() == nil && k.disk.Status().Failure == nil {
		segment, urgent, ok := k.nextCheck()
		if !ok {
			select {
			case <-k.wakeChecks:
			case <-ctx.Done():
			}
			continue
		}
		if err := k.check(ctx, segment); err != nil && ctx.Err() == nil {
			k.log.Debug("cannot check a copy", "segment", segment, "error", err)
			k.mu.Lock()
			k.schedule(segment, false)
			k.mu.Unlock()
			_ = retry.Sleep(ctx, checkRetryPause) // the loop checks ctx
		} else if !urgent {
			k.pacer.wait(ctx, checkBytes)
		}
	}
}

func (k *keeper) nextCheck() (segment slot.SegmentID, urgent, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if segment, urgent = k.urgent.pop(); !urgent {
		segment, ok = k.routine.pop()
	}
	k.checking = urgent || ok
	return segment, urgent, k.checking
}

// isChecking reports whether the disk may lag behind the table.
func (k *keeper) isChecking() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.checking || len(k.urgent.order) > 0
}

// check checks a listed copy first. That raises the id on the disk, so a late order spares the copy.
func (k *keeper) check(ctx context.Context, segment slot.SegmentID) error {
	k.mu.Lock()
	c, orders := k.copies[segment], slices.Clone(k.discards[segment])
	k.mu.Unlock()
	if c != nil {
		if err := k.checkListed(ctx, c); err != nil {
			return err
		}
	}
	for _, id := range orders {
		if err := k.discard(ctx, order{segment, id}); err != nil {
			return err
		}
	}
	if c != nil {
		return nil
	}
	return k.checkUnlisted(ctx, segment)
}

func (k *keeper) discard(ctx context.Context, o order) error {
	if err := k.disk.Discard(ctx, o.segment, o.id); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.discards[o.segment] = slices.DeleteFunc(k.discards[o.segment], func(id slot.Stamp) bool { return id == o.id })
	if len(k.discards[o.segment]) == 0 {
		delete(k.discards, o.segment)
	}
	delete(k.strays, o.segment)
	k.discarded[o] = true
	if len(k.discards) == 0 {
		k.drive.service.reporter.notify()
	}
	return nil
}

func (k *keeper) checkUnlisted(ctx context.Context, segment slot.SegmentID) error {
	id, _ := k.disk.CopyID(segment)
	held, err := k.disk.Held(ctx, segment)
	if errors.Is(err, errors.KindNotExist) {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil && k.listed && k.copies[segment] == nil {
		k.strays[segment] = &poolpb.StrayCopy{Copy: k.name(segment, id), Slots: []byte(held)}
	}
	return err
}

func (k *keeper) checkListed(ctx context.Context, c *listedCopy) error {
	k.mu.Lock()
	before := *c
	c.suspect = ""
	k.mu.Unlock()
	held, err := k.conform(ctx, before)

	k.mu.Lock()
	defer k.mu.Unlock()
	segment := before.segment.ID
	if err != nil || k.copies[segment] != c {
		c.suspect = c.suspect.Union(before.suspect)
		return err
	}
	missing := before.segment.Held().Minus(held)
	if missing == "" && c.Complete() {
		delete(k.repairs, segment)
		return nil
	}
	r := k.repairs[segment]
	if r == nil {
		r = newRepair()
		k.repairs[segment] = r
	}
	if missing.Minus(r.missing) != "" {
		k.retryNow(r)
	}
	r.missing, r.reportable = missing, !before.Pending || before.pulled || missing == ""
	chans.Wake(k.wakePulls)
	k.drive.service.reporter.notify()
	return nil
}

// conform creates the copy, punches its free slots and verifies its suspect ones. It returns what the copy then holds.
func (k *keeper) conform(ctx context.Context, c listedCopy) (slot.Set, error) {
	segment := c.segment.ID
	if err := k.disk.Create(ctx, segment, c.ID); err != nil {
		if _, exists := k.disk.CopyID(segment); !exists && errors.Is(err, errors.KindNoSpace) {
			return "", nil
		}
		return "", err
	}
	if err := k.disk.Punch(ctx, segment, c.segment.Free); err != nil {
		return "", err
	}
	held, err := k.disk.Held(ctx, segment)
	if err != nil {
		return "", err
	}
	bad, _, err := k.verify(ctx, segment, c.suspect.Intersect(held))
	return held.Minus(bad), err
}
