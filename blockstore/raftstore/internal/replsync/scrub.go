package replsync

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/wal"
)

// Scrubber verifies every block of the replica and has damaged ones repaired.
type Scrubber struct {
	dev          blockstore.Device
	repairer     *Repairer
	waitReadable func(ctx context.Context, index uint64) error
	limits       Limits
	log          *slog.Logger

	chunks, rounds atomic.Uint64
	state          *scrubFile
}

// RepairCounts counts damaged blocks and scrubs since the start. LastScrub and ScrubError outlast a restart.
type RepairCounts struct {
	Found, Repaired, Failed uint64
	ChunksScrubbed          uint64
	ScrubRounds             uint64
	LastScrub               time.Time // end of the last whole round, zero if none
	ScrubError              string    `json:",omitempty"` // why the scrub failed; a clean round clears it
}

// Counts returns the counters of repairs and scrubs.
func (s *Scrubber) Counts() RepairCounts {
	r, state := s.repairer, s.state.get()
	return RepairCounts{Found: r.found.Load(), Repaired: r.repaired.Load(), Failed: r.failed.Load(),
		ChunksScrubbed: s.chunks.Load(), ScrubRounds: s.rounds.Load(), LastScrub: state.LastEnd, ScrubError: state.Error}
}

// ScrubProgress describes a scrub.
type ScrubProgress struct {
	Chunks   uint64 // walked
	Bad      uint64 // blocks found damaged
	Repaired uint64
	Failed   uint64             // blocks without a good copy on any replica
	At       blockstore.ChunkID // the last chunk walked
}

const (
	scrubChunks       = 4                // checked at a time
	scrubSaveInterval = time.Minute      // of the background round's position
	scrubDelay        = 10 * time.Minute // after a start or a failure
)

// Scrub makes one full round as fast as the disk allows. It calls progress, if not nil, after each batch.
func (s *Scrubber) Scrub(ctx context.Context, progress func(ScrubProgress)) (ScrubProgress, error) {
	return s.finishRound(ctx, scrubPosition{}, progress)
}

// finishRound scrubs from a position to the end, and records the outcome.
func (s *Scrubber) finishRound(ctx context.Context, from scrubPosition, progress func(ScrubProgress)) (ScrubProgress, error) {
	sum, after := ScrubProgress{Failed: from.Failed}, from.After
	s.lost().recheck() // makes room for the blocks that this round finds
	for {
		if err := s.waitReadable(ctx, 0); err != nil {
			return sum, err
		}
		next, err := s.scrubNext(ctx, after, &sum)
		switch {
		case ctx.Err() != nil: // the batch's repairs were cut short
			return sum, ctx.Err()
		case err != nil:
			if !errors.Is(err, errors.KindUnavailable) { // a catch-up is no failure
				s.state.update(func(state *scrubState) { state.Error = err.Error() })
			}
			return sum, errors.New(errors.KindOf(err), "the scrub cannot read the device: %w", err)
		case next == nil:
			s.recordEnd(sum.Failed)
			return sum, nil
		}
		after, sum.At = next, *next
		sum.Chunks += scrubChunks
		s.chunks.Add(scrubChunks)
		if progress != nil {
			progress(sum)
		}
		if err := ctx.Err(); err != nil {
			return sum, err
		}
	}
}

func (s *Scrubber) recordEnd(failed uint64) {
	s.lost().recheck()
	s.state.update(func(state *scrubState) {
		*state = scrubState{LastEnd: time.Now().UTC().Truncate(time.Second), Lost: state.Lost}
		if failed > 0 {
			state.Error = fmt.Sprint("damaged blocks that could not be repaired: ", failed)
		}
	})
	s.rounds.Add(1)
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
	pause := s.limits.ScrubPause
	for retry.Sleep(ctx, max(min(scrubDelay, pause), s.state.get().dueIn(pause))) == nil {
		s.resume(ctx)
	}
}

// resume continues the background round from its stored position. A full round by Scrub supersedes it.
func (s *Scrubber) resume(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	at, savedAt, rounds := s.state.get().Position, time.Now(), s.rounds.Load()
	save := func() {
		s.state.update(func(state *scrubState) { state.Position = at })
		savedAt = time.Now()
	}
	stepBegan := time.Now()
	sum, err := s.finishRound(ctx, at, func(p ScrubProgress) {
		if at = (scrubPosition{&p.At, p.Failed}); time.Since(savedAt) >= scrubSaveInterval {
			save()
		}
		// A small chunk counts as a full one, because both cost a seek.
		if rate := s.limits.ScrubBytesPerSecond; rate > 0 {
			// A step takes longer on a busy disk. The scrub uses a tenth of the disk's time.
			yield := min(9*time.Since(stepBegan), time.Minute)
			_ = retry.Sleep(ctx, max(yield, scrubChunks*256*wal.BlockSize*time.Second/time.Duration(rate))) // finishRound checks ctx
			stepBegan = time.Now()
		}
		if s.rounds.Load() != rounds {
			at = scrubPosition{}
			cancel()
		}
	})
	if err != nil {
		save()
	}
	if err != nil && ctx.Err() == nil {
		s.log.Warn("the background scrub stopped; it continues later", "err", err)
	}
	if sum.Bad > 0 {
		s.log.Warn("the background scrub found damage", "bad", sum.Bad, "repaired", sum.Repaired, "failed", sum.Failed)
	}
}

const suspectsPerRound = 1024

// repairSuspects repairs the blocks that the redo found damaged. A block that cannot be repaired now is found again by
// a read or a scrub.
func (s *Scrubber) repairSuspects(ctx context.Context) {
	backoff := retry.Backoff{Min: time.Second, Max: time.Minute}
	for ctx.Err() == nil {
		pause := backoff.Next()
		bad, err := s.dev.Suspects(suspectsPerRound)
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
