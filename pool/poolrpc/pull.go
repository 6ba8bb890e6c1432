package poolrpc

import (
	"context"
	"slices"

	"dfs/pool"
	"dfs/pool/slot"
)

// pullBatchesMax bounds the batches of one Pull that are being fetched or stored.
const pullBatchesMax = 3

// pulling is a batch of a Pull.
type pulling struct {
	batch
	shard   slot.Shard
	all     []*read
	results []*Slot // of the reads in all that are done
	err     error
	done    chan struct{}
}

// Pull fetches one shard of slots as background work, verifies it, and passes each slot to each in order. It copies the
// shard from a twin, or cuts it from the blocks of any layout. It returns the slots that the copies have not supplied,
// for whatever reason. An error comes from ctx, from each, or from the encoder.
func (c *Client) Pull(ctx context.Context, from []pool.Location, part slot.Part, slots slot.Set,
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
			queue = append(queue, c.startPull(ctx, slices.Clone(sources), part, runs[0]))
		}
		p := queue[0]
		<-p.done
		if ctx.Err() != nil {
			return missing, interrupted(ctx, p.unreachable)
		}
		if p.err != nil {
			return missing, p.err
		}
		sources = slices.DeleteFunc(sources, p.isSilent)
		for _, s := range p.results {
			if err := each(s); err != nil {
				return missing, err
			}
			missing = missing.Minus(slot.SetOf(s.Slot))
			c.slots.put(s)
		}
	}
	return missing, nil
}

func (c *Client) startPull(ctx context.Context, sources []source, part slot.Part, slots []int) *pulling {
	p := &pulling{client: c, segment: part.Segment, patience: patienceMax, background: true,
		shard: part.Shard, done: make(chan struct{})}
	needed := part.Shard.Blocks(part.Shard.Rows(slot.Full))
	for _, n := range slots {
		info := slot.Info{Ref: part.Ref(n), Mask: needed}
		p.all = append(p.all, &read{Info: info, whole: c.slots.get()})
	}
	p.reads = slices.Clone(p.all)
	go func() {
		defer close(p.done)
		p.fetch(ctx, sources)
		p.err = p.finish()
	}()
	return p
}

func (p *pulling) fetch(ctx context.Context, sources []source) {
	if p.shard == slot.Whole {
		p.try(ctx, sources)
		return
	}
	for _, from := range sources {
		if p.shard.IsParity() && from.Shard == p.shard && !from.Down && len(p.reads) > 0 {
			p.copyParity(ctx, from)
		}
	}
	p.gather(ctx, sources) // only its replies have the mask and all checksums
}

// copyParity reads the shard itself into the slots. That takes a fraction of the bytes that encoding needs.
func (p *pulling) copyParity(ctx context.Context, twin source) {
	var asks []*rowsAsk
	for _, r := range p.reads {
		asks = append(asks, &rowsAsk{want: want{r.Slot, p.shard.Rows(slot.Full)}, place: r.whole.Row})
	}
	if p.askRows(ctx, twin, asks) != nil {
		p.silent = append(p.silent, twin.Disk)
	}
	for i, a := range asks {
		if r := p.reads[i]; a.head != nil && a.got == a.head.Rows() {
			r.whole.Head, r.Mask = *a.head, 0
		}
	}
	p.reads = slices.DeleteFunc(p.reads, (*read).isDone)
}

// finish cuts the shard from each slot that has arrived as blocks.
func (p *pulling) finish() error {
	slots := &p.client.slots
	for _, r := range p.all {
		switch {
		case !r.isDone():
			slots.put(r.whole)
		case r.whole.Shard == p.shard:
			p.results = append(p.results, r.whole)
		default:
			cut := slots.get()
			cut.Shard = p.shard
			if err := p.client.coder.Cut(&r.whole.Image, &cut.Image); err != nil {
				return err
			}
			slots.put(r.whole)
			p.results = append(p.results, cut)
		}
	}
	return nil
}
