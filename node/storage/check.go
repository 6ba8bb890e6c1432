package storage

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

const (
	checkBytes      = 1 << 20 // what a routine check counts as: a seek and a summary
	checkRetryPause = 200 * time.Millisecond
)

// runChecks compares scheduled copies with the table, until ctx ends or the disk fails.
func (k *keeper) runChecks(ctx context.Context) {
	for ctx.Err() == nil && k.disk.Status().Failure == nil {
		part, urgent, ok := k.nextCheck()
		if !ok {
			select {
			case <-k.wakeChecks:
			case <-ctx.Done():
			}
			continue
		}
		if err := k.check(ctx, part); err != nil && ctx.Err() == nil {
			k.log.Debug("cannot check a copy", "segment", part, "error", err)
			k.mu.Lock()
			k.schedule(part, false)
			k.mu.Unlock()
			_ = retry.Sleep(ctx, checkRetryPause) // the loop checks ctx
		} else if !urgent {
			k.pacer.wait(ctx, checkBytes)
		}
	}
}

func (k *keeper) nextCheck() (part slot.Part, urgent, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if part, urgent = k.urgent.pop(); !urgent {
		part, ok = k.routine.pop()
	}
	k.checking = urgent || ok
	return part, urgent, k.checking
}

// mayFree reports whether the disk may have space that the table calls free.
func (k *keeper) mayFree() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.erasures {
		if k.problemOf(e) == "" {
			return true
		}
	}
	return k.checking || len(k.urgent.order) > 0
}

// check checks a listed copy first. That raises the id on the disk, so a late order spares the copy.
func (k *keeper) check(ctx context.Context, part slot.Part) error {
	k.mu.Lock()
	c, orders := k.copies[part], slices.Clone(k.discards[part])
	k.mu.Unlock()
	if c != nil {
		if err := k.checkListed(ctx, c); err != nil {
			return err
		}
	}
	for _, id := range orders {
		if err := k.discard(ctx, order{part, id}); err != nil {
			return err
		}
	}
	if c != nil {
		return nil
	}
	if err := k.keepMark(ctx, part); err != nil {
		return err
	}
	return k.checkUnlisted(ctx, part)
}

// discard turns an order into an erasure. The order counts as done while that waits, so it delays nothing at the leader.
// After a restart the copy is an unlisted copy, on which the leader decides again.
func (k *keeper) discard(ctx context.Context, o order) error {
	bytes, err := k.disk.CopyBytes(ctx, o.part)
	if err != nil && !errors.Is(err, errors.KindNotExist) {
		return err
	}
	stored, exists := k.disk.CopyID(o.part)
	k.mu.Lock()
	defer k.mu.Unlock()
	isCurrent := k.copies[o.part] == nil && slices.Contains(k.discards[o.part], o.id)
	if isCurrent && exists && stored.Compare(o.id) <= 0 {
		k.planErasure(o.part, k.erasures[o.part].last().free, o.id, bytes)
	}
	k.discards[o.part] = slices.DeleteFunc(k.discards[o.part], func(id slot.Stamp) bool { return id == o.id })
	if len(k.discards[o.part]) == 0 {
		delete(k.discards, o.part)
	}
	delete(k.unlisted, o.part)
	k.discarded[o] = true
	if len(k.discards) == 0 {
		k.drive.service.reporter.notify()
	}
	return nil
}

func (k *keeper) checkUnlisted(ctx context.Context, part slot.Part) error {
	k.mu.Lock()
	isDiscarded := k.erasures[part].last().isWhole()
	k.mu.Unlock()
	if isDiscarded {
		return nil
	}
	id, _ := k.disk.CopyID(part)
	held, err := k.disk.Held(ctx, part)
	if errors.Is(err, errors.KindNotExist) {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil && k.listed && k.copies[part] == nil {
		k.unlisted[part] = &poolpb.StrayCopy{Copy: k.name(part, id), Slots: []byte(held)}
	}
	return err
}

func (k *keeper) checkListed(ctx context.Context, c *listedCopy) error {
	k.mu.Lock()
	before := *c
	c.suspect = ""
	k.mu.Unlock()
	held, unpunched, err := k.conform(ctx, before)

	k.mu.Lock()
	defer k.mu.Unlock()
	part := before.part()
	if err != nil || k.copies[part] != c {
		c.suspect = c.suspect.Union(before.suspect)
		return err
	}
	if unpunched.Slots == "" {
		delete(k.erasures, part)
	} else {
		k.planErasure(part, before.segment.Free, slot.Stamp{}, unpunched.Bytes)
	}
	missing := before.segment.Held().Minus(held)
	if missing == "" && c.Complete() {
		delete(k.repairs, part)
		return nil
	}
	r := k.repairs[part]
	if r == nil {
		r = newRepair()
		k.repairs[part] = r
	}
	if missing.Minus(r.missing) != "" {
		k.retryNow(r)
	}
	r.missing, r.reportable = missing, !before.Pending || before.pulled || missing == ""
	chans.Wake(k.wakePulls)
	k.drive.service.reporter.notify()
	return nil
}

// conform creates the copy, and verifies its suspect slots. It returns what the copy then holds, and what is left to punch.
func (k *keeper) conform(ctx context.Context, c listedCopy) (held slot.Set, unpunched disk.Unpunched, err error) {
	part := c.part()
	if k.mayBeNamesake(part) {
		return "", unpunched, nil // so a pull follows, which compares the file
	}
	if err := k.disk.Create(ctx, part, c.ID); err != nil {
		if _, exists := k.disk.CopyID(part); !exists && errors.Is(err, errors.KindNoSpace) {
			return "", unpunched, nil
		}
		return "", unpunched, err
	}
	if unpunched, err = k.disk.PreparePunch(ctx, part, c.segment.Free); err != nil {
		return "", unpunched, err
	}
	if held, err = k.disk.Held(ctx, part); err != nil {
		return "", unpunched, err
	}
	bad, _, err := k.verify(ctx, part, c.suspect.Intersect(held).Minus(c.segment.Free))
	return held.Minus(bad), unpunched, err
}
