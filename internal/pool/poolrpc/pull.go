package poolrpc

import (
	"context"
	"slices"

	"dfs/internal/pool"
	"dfs/internal/pool/slot"
)

// pullBatchesMax bounds the batches of one Pull that are being fetched or stored.
const pullBatchesMax = 3

// pulling is a batch of a Pull.
type pulling struct {
	batch
	all  []*read
	done chan struct{}
}

// Pull fetches whole slots as background work, verifies them, and passes them to each in order. It returns the slots
// that none of the copies has supplied, for whatever reason. An error comes from ctx or from each.
func (c *Client) Pull(ctx context.Context, from []pool.Location, segment slot.SegmentID, slots slot.Set,
	each func(*Slot) error) (missing slot.Set, err error) {
	ctx, cancel := c.untilClose(ctx)
	var queue []*pulling
	defer func() {
		cancel()
		for _, p := range queue {
			<-p.done
		}
	}()
	sources := sourcesAt(from)
	runs := slices.Collect(slices.Chunk(slices.Collect(slots.All()), batchSlots))
	for missing = slots; len(runs)+len(queue) > 0; queue = queue[1:] {
		for ; len(runs) > 0 && len(queue) < pullBatchesMax; runs = runs[1:] {
			queue = append(queue, c.startPull(ctx, slices.Clone(sources), segment, runs[0]))
		}
		p := queue[0]
		if <-p.done; ctx.Err() != nil {
			return missing, interrupted(ctx, p.unreachable)
		}
		sources = slices.DeleteFunc(sources, p.isSilent)
		for _, r := range p.all {
			if r.Mask == 0 {
				if err := each(r.whole); err != nil {
					return missing, err
				}
				missing = missing.Minus(slot.SetOf(r.Slot))
			}
			c.slots.put(r.whole)
		}
	}
	return missing, nil
}

func (c *Client) startPull(ctx context.Context, sources []source, segment slot.SegmentID, slots []int) *pulling {
	p := &pulling{batch: batch{client: c, segment: segment, patience: patienceMax, background: true}, done: make(chan struct{})}
	for _, n := range slots {
		info := slot.Info{Ref: slot.Ref{Segment: segment, Slot: n}, Mask: slot.Full}
		p.all = append(p.all, &read{Data: slot.Data{Info: info}, whole: c.slots.get()})
	}
	p.reads = slices.Clone(p.all)
	go func() {
		defer close(p.done)
		p.try(ctx, sources)
	}()
	return p
}
