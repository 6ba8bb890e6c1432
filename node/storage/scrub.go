package storage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

const (
	// scrubEvery lies between the starts of two passes. A pass may take a week longer than the one before, and still
	// reach each copy within 30 days.
	scrubEvery      = 23 * 24 * time.Hour
	scrubCheckEvery = time.Minute
	verifySlots     = 8 // of one read
)

// runScrubs runs the periodic passes, once the leader has accepted the disk.
func (k *keeper) runScrubs(ctx context.Context) {
	select {
	case <-k.wakeScrubs:
	case <-ctx.Done():
		return
	}
	_ = k.disk.SaveFingerprint(ctx) // the next pass tries again
	pause := scrubCheckEvery
	if k.disk.Status().Scrub.Cloned {
		k.log.Warn("a pool disk is a clone, and is scrubbed before the pool relies on it", "path", k.drive.path)
		pause = 0
	}
	for ; retry.Sleep(ctx, pause) == nil; pause = scrubCheckEvery {
		status := k.disk.Status()
		position := status.Scrub
		if position.Next == 0 && time.Since(position.Started).Abs() >= scrubEvery {
			position.Started, position.Next = time.Now().UTC(), 1
		}
		if position.Next == 0 || status.Failure != nil || status.Hanging || !k.isListed() {
			continue
		}
		if err := k.scrub(ctx, position, true, &poolpb.DiskScrub{}); err != nil && ctx.Err() == nil {
			k.log.Warn("the scrub of a pool disk is interrupted", "error", err)
		}
	}
}

// scrub verifies and repairs the copies from a position on. A periodic pass saves its position after each copy, and
// compares only the parity that no pass has compared yet.
func (k *keeper) scrub(ctx context.Context, position disk.ScrubPosition, isPeriodic bool, sum *poolpb.DiskScrub) error {
	k.mu.Lock()
	parts := slices.SortedFunc(maps.Keys(k.copies), slot.Part.Compare)
	k.mu.Unlock()
	parts = slices.DeleteFunc(parts, func(p slot.Part) bool { return p.Segment < position.Next })
	for i, part := range parts {
		err := k.scrubCopy(ctx, part, sum)
		if err == nil && part.Shard.IsParity() {
			err = k.scrubParity(ctx, part, isPeriodic, sum)
		}
		if err == nil {
			k.repunchHoles(ctx, part)
		}
		if _, listed := k.lookup(part); err != nil && listed {
			return err
		}
		if !k.isListed() {
			return errors.New(errors.KindUnavailable, "the leader has taken the disk out of use")
		}
		endsSegment := i+1 == len(parts) || parts[i+1].Segment != part.Segment
		if endsSegment && isPeriodic {
			position.Next = part.Segment + 1
			_ = k.disk.SaveScrub(ctx, position) // a full disk is scrubbed too
		}
	}
	if err := k.disk.Status().Failure; err != nil {
		return err
	}
	position = disk.ScrubPosition{Started: position.Started, Finished: time.Now().UTC()}
	_ = k.disk.SaveScrub(ctx, position) // likewise
	return k.disk.Status().Failure
}

func (k *keeper) scrubCopy(ctx context.Context, part slot.Part, sum *poolpb.DiskScrub) error {
	c, listed := k.lookup(part)
	if !listed || c.Pending {
		return nil
	}
	bad, bytes, err := k.verify(ctx, part, c.segment.Held())
	if errors.Is(err, errors.KindNotExist) {
		bad, err = c.segment.Held(), nil
	}
	sum.CheckedBytes += bytes
	if bad == "" {
		return err
	}
	defer k.recheck(part, "")
	missing, pullErr := k.pull(ctx, part)
	if pullErr != nil { // runPulls retries
		missing = bad
	}
	if missing != "" {
		// The other copies may have heard first that these slots are free. Without a leader, they count as damaged.
		_ = k.drive.service.reporter.catchUp(ctx, leaderWait)
	}
	if now, listed := k.lookup(part); listed && now.ID == c.ID {
		bad = bad.Intersect(now.segment.Held())
		sum.DamagedSlots += uint64(bad.Count())
		sum.RepairedSlots += uint64(bad.Minus(missing).Count())
	}
	return err
}

// repunchHoles frees the space that a copy takes beyond its slots. After an error, the scrub goes on.
func (k *keeper) repunchHoles(ctx context.Context, part slot.Part) {
	c, listed := k.lookup(part)
	if !listed || c.Pending {
		return
	}
	s := c.segment
	listing := disk.Listing{Held: s.Held(), Free: s.Free, Next: s.Next}
	err := k.disk.RepunchHoles(ctx, part, listing, func(bytes int) { k.pacer.wait(ctx, bytes) })
	if err != nil && ctx.Err() == nil && !errors.Is(err, errors.KindNotExist) {
		k.log.Warn("cannot punch the holes of a copy again", "segment", part, "error", err)
	}
}

// verify reads slots from the disk, as background work. It returns the bad slots, and the bytes of the others.
func (k *keeper) verify(ctx context.Context, part slot.Part, slots slot.Set) (slot.Set, uint64, error) {
	var bad slot.Set
	var total uint64
	for batch := range slices.Chunk(slices.Collect(slots.All()), verifySlots) {
		found, bytes, err := k.disk.Verify(ctx, part, slot.SetOf(batch...))
		if err != nil {
			return bad, total, err
		}
		bad, total = bad.Union(found), total+uint64(bytes)
		k.pacer.wait(ctx, bytes)
	}
	if bad != "" {
		k.log.Warn("a copy has damaged or absent slots", "segment", part, "slots", bad.Count())
	}
	return bad, total, nil
}

// Scrub implements poolpb.DisksServer. All disks work at once.
func (s *Service) Scrub(ctx context.Context, _ *poolpb.ScrubDisksRequest) (*poolpb.ScrubDisksResponse, error) {
	reply := &poolpb.ScrubDisksResponse{}
	if len(s.Reports()) == 0 {
		return reply, nil
	}
	if err := s.reporter.catchUp(ctx, leaderWait); err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	for _, report := range s.Reports() {
		sum := &poolpb.DiskScrub{Id: report.Id, Path: report.Path, Problem: report.Problem}
		reply.Disks = append(reply.Disks, sum)
		wg.Go(func() {
			k, err := s.keeperOf(slot.DiskID(sum.Id))
			if err == nil && !k.isListed() {
				err = errors.New(errors.KindAgain, "the disk has only just been opened; try again")
			}
			if err == nil && sum.Problem == "" {
				err = k.scrub(ctx, disk.ScrubPosition{Started: time.Now().UTC()}, false, sum)
			}
			if err != nil {
				sum.Problem = cmp.Or(sum.Problem, escape.Text(err.Error()))
			}
		})
	}
	wg.Wait()
	s.reporter.notify()
	return reply, ctx.Err()
}
