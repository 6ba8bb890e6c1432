package poolrpc

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/pool"
	"dfs/pool/slot"
)

// getBatchesMax bounds the requests of one Get at a time.
const getBatchesMax = 8

// Get implements pool.Reader.
func (c *Client) Get(ctx context.Context, reads []slot.Data, opt pool.GetOptions) error {
	var batches []*batch
	var last *batch
	for _, d := range reads {
		if err := checkData(d); err != nil {
			return err
		}
		if d.Mask == 0 {
			continue
		}
		if last == nil || last.segment != d.Segment || len(last.reads) == batchSlots {
			last = &batch{client: c, segment: d.Segment, patience: getPatience, opt: opt}
			batches = append(batches, last)
		}
		last.reads = append(last.reads, &read{Data: d})
	}
	alone := c.reading.Add(1) == 1
	defer c.reading.Add(-1)
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	oneSlot := len(batches) == 1 && len(last.reads) == 1
	if alone && oneSlot && progress.IsFar(c.peers.way) && opt.Pattern == pool.Random {
		return c.getSpread(ctx, last)
	}
	if len(batches) == 1 {
		return c.get(ctx, last)
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(getBatchesMax)
	for _, b := range batches {
		group.Go(func() error { return c.get(ctx, b) })
	}
	return group.Wait()
}

// get tries the copies until the batch is read. Data is lost only if every copy lacks it or cannot help, and the
// leader afterwards lists the same copies.
func (c *Client) get(ctx context.Context, b *batch) error {
	sources := c.guessSources(ctx, b.segment)
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second, Jitter: true}
	for {
		if b.try(ctx, sources); len(b.reads) == 0 {
			return nil
		}
		current, err := c.locate(ctx, b.segment)
		switch {
		case ctx.Err() != nil:
			return b.nameFailures(sources, interrupted(ctx, cmp.Or(b.unreachable, err)))
		case errors.Is(err, errors.KindUnavailable), errors.Is(err, errors.KindTimeout):
		case err != nil:
			return err
		case slices.ContainsFunc(b.reads, current.isFree):
			return errors.New(errors.KindStale, "a wanted slot of segment %v is free", b.segment)
		case !slices.Equal(sources, current.sources):
			sources = current.sources
			continue
		case b.unreachable == nil, slices.ContainsFunc(b.reads, current.isLost):
			r := b.reads[max(0, slices.IndexFunc(b.reads, current.isLost))]
			return errors.New(errors.KindCorrupt, "no copy has piece %d of inode %d intact (slot %v); "+
				"see dfs pool status --lost", r.Piece, r.Ino, r.Ref)
		case current.areDownFor(b.awaited, b.opt.OutageLimit):
			return errors.New(errors.KindIO, "the pool disks with data of inode %d have been down for more than %v; "+
				"see dfs status: %v", b.reads[0].Ino, b.opt.OutageLimit, b.unreachable)
		}
		b.patience = min(2*b.patience, patienceMax)
		if backoff.Wait(ctx) != nil {
			return b.nameFailures(sources, interrupted(ctx, cmp.Or(b.unreachable, err)))
		}
	}
}
