package replsync

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/internal/errors"
	"dfs/internal/retry"
	"dfs/wal"
)

// scrubTarget is the part of blockstore.Device that a scrub uses.
type scrubTarget interface {
	ScrubNext(after *blockstore.ChunkID, maxChunks int) (bad []blockstore.BadBlock, next *blockstore.ChunkID, err error)
}

// Scrubber verifies every block of the replica and has damaged ones repaired.
type Scrubber struct {
	dev          scrubTarget
	suspects     suspectLister // may be nil
	repairer     *Repairer
	waitReadable func(ctx context.Context, index uint64) error
	limits       Limits
	log          *slog.Logger

	chunks, rounds atomic.Uint64
	lastEnd        atomic.Int64 // of the last complete round, in Unix seconds
}

// RepairCounts counts damaged blocks and scrubs since the start.
type RepairCounts struct {
	Found, Repaired, Failed uint64
	ChunksScrubbed          uint64
	ScrubRounds             uint64
	LastScrub               time.Time // end of the last whole round, zero if none
}

// Counts returns the counters of repairs and scrubs.
func (s *Scrubber) Counts() RepairCounts {
	r := s.repairer
	c := RepairCounts{Found: r.found.Load(), Repaired: r.repaired.Load(), Failed: r.failed.Load(),
		ChunksScrubbed: s.chunks.Load(), ScrubRounds: s.rounds.Load()}
	if at := s.lastEnd.Load(); at != 0 {
		c.LastScrub = time.Unix(at, 0)
	}
	return c
}

// ScrubProgress describes a scrub.
type ScrubProgress struct {
	Chunks   uint64 // walked
	Bad      uint64 // blocks found damaged
	Repaired uint64
	Failed   uint64             // blocks without a good copy on any replica
	At       blockstore.ChunkID // the last chunk walked
}

const scrubChunks = 4 // checked at a time

// Scrub makes one round at no more than bytesPerSecond, where 0 is unlimited. It calls progress, if not nil, after
// each batch.
func (s *Scrubber) Scrub(ctx context.Context, bytesPerSecond int64, progress func(ScrubProgress)) (ScrubProgress, error) {
	var sum ScrubProgress
	var after *blockstore.ChunkID
	for {
		if err := s.waitReadable(ctx, 0); err != nil {
			return sum, err
		}
		next, err := s.scrubNext(ctx, after, &sum)
		if err != nil {
			return sum, errors.New(errors.KindOf(err), "the scrub cannot read the device: %w", err)
		}
		if next == nil {
			s.rounds.Add(1)
			s.lastEnd.Store(time.Now().Unix())
			return sum, nil
		}
		after, sum.At = next, *next
		sum.Chunks += scrubChunks
		s.chunks.Add(scrubChunks)
		if progress != nil {
			progress(sum)
		}
		if bytesPerSecond > 0 {
			_ = retry.Sleep(ctx, time.Duration(scrubChunks*256*wal.BlockSize)*time.Second/time.Duration(bytesPerSecond))
		}
		if err := ctx.Err(); err != nil {
			return sum, err
		}
	}
}

// scrubNext verifies the next batch of chunks, and repeats that while a repair leaves a block unresolved.
func (s *Scrubber) scrubNext(ctx context.Context, after *blockstore.ChunkID,
	sum *ScrubProgress) (next *blockstore.ChunkID, err error) {
	found, lost := map[version]bool{}, map[version]error{}
	for try := 0; ; try++ {
		bad, next, err := s.dev.ScrubNext(after, scrubChunks)
		if err != nil {
			return nil, err
		}
		for _, b := range bad {
			found[versionOf(b)] = true
		}
		unresolved := s.repairer.repairEach(ctx, bad, lost)
		if unresolved > 0 && try < Retries {
			continue
		}
		for _, err := range lost {
			s.log.Error("a damaged block could not be repaired", "err", err)
		}
		if unresolved > 0 {
			s.log.Error("damaged blocks were not repaired: their chunk changes too fast", "blocks", unresolved, "after", after)
		}
		failed := len(lost) + unresolved
		sum.Bad += uint64(len(found))
		sum.Failed += uint64(failed)
		sum.Repaired += uint64(len(found) - failed)
		return next, nil
	}
}

// loop scrubs slowly, round after round, until ctx ends.
func (s *Scrubber) loop(ctx context.Context) {
	if s.limits.ScrubPause < 0 {
		return
	}
	pause := min(10*time.Minute, s.limits.ScrubPause)
	for retry.Sleep(ctx, pause) == nil {
		sum, err := s.Scrub(ctx, s.limits.ScrubBytesPerSecond, nil)
		if err != nil && ctx.Err() == nil {
			s.log.Warn("the background scrub stopped; it starts again later", "err", err)
		}
		if sum.Bad > 0 {
			s.log.Warn("the background scrub found damage", "bad", sum.Bad, "repaired", sum.Repaired, "failed", sum.Failed)
		}
		pause = s.limits.ScrubPause
	}
}

const suspectsPerRound = 1024

// repairSuspects repairs the blocks that the redo found damaged. A block that cannot be repaired now is found again by
// a read or a scrub.
func (s *Scrubber) repairSuspects(ctx context.Context) {
	if s.suspects == nil {
		return
	}
	backoff := retry.Backoff{Min: time.Second, Max: time.Minute}
	for ctx.Err() == nil {
		pause := backoff.Next()
		bad, err := s.suspects.Suspects(suspectsPerRound)
		if err != nil || len(bad) == 0 {
			return
		}
		lost := map[version]error{}
		unresolved := s.repairer.repairEach(ctx, bad, lost)
		failed := len(lost)
		if failed+unresolved == 0 {
			continue
		}
		if failed > 0 && len(s.repairer.peers()) == 0 {
			s.log.Error("blocks are damaged and there is no other replica", "blocks", failed)
			return
		}
		_ = retry.Sleep(ctx, pause) // the loop checks ctx
	}
}
