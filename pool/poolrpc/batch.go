package poolrpc

import (
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool"
	"dfs/pool/slot"
)

// batchSlots is the size of a request: long enough to pay for a seek, and short enough to spread a read over the copies.
const batchSlots = slot.PerRun

// read is the blocks of one slot that are still wanted. So each copy needs to supply only what the others could not.
type read struct {
	slot.Data
	whole   *Slot // receives a pulled slot; Blocks is nil until a copy has supplied its owner and mask
	refused bool  // a copy has refused the read as damaged
	absent  bool  // a copy has none of the blocks

	head *slot.Head // the first intact one that came with rows
}

func (r *read) isDone() bool { return r.Mask == 0 }

// batch is some reads of one segment.
type batch struct {
	client     *Client
	segment    slot.SegmentID
	patience   time.Duration
	opt        pool.GetOptions
	background bool
	reads      []*read // those that are not done
	part       int     // its number in a spread read

	failures []slot.DiskID // of all tries; guarded by failing

	// Of the last try:
	failing     sync.Mutex    // guards unreachable and awaited while requests run in parallel
	unreachable error         // why a copy that may have the data did not supply it
	awaited     []slot.DiskID // the disks of all such copies
	silent      []slot.DiskID // whose request failed as a whole
}

// try reads what the copies can supply now.
func (b *batch) try(ctx context.Context, sources []source) {
	b.unreachable, b.awaited, b.silent = nil, nil, nil
	if slices.ContainsFunc(sources, source.isShard) {
		b.gather(ctx, sources)
	} else {
		b.askCopies(ctx, sources)
	}
}

func (s source) isShard() bool { return s.Shard != slot.Whole }

func (s source) isSuspect(suspects []slot.DiskID) bool {
	return s.Down || slices.Contains(suspects, s.Disk)
}

// askCopies reads whole copies with the requests that every release serves.
func (b *batch) askCopies(ctx context.Context, sources []source) {
	b.askEach(ctx, sources)
	var left []*read
	for _, r := range b.reads {
		if r.refused && len(r.Blocks) > 1 {
			b.askForSingleBlocks(ctx, sources, r)
		} else if r.refused && r.Mask != 0 && r.Blocks == nil {
			b.assemble(ctx, sources, r)
		}
		if r.Mask != 0 {
			left = append(left, r)
		}
	}
	b.reads = left
}

// askForSingleBlocks finds the good blocks of r. A disk may refuse a whole read because of one bad sector.
func (b *batch) askForSingleBlocks(ctx context.Context, sources []source, r *read) {
	b.reads = nil
	for rank, block := range r.Mask.All() {
		single := *r
		single.Mask, single.Blocks = 1<<block, r.Blocks[rank:rank+1]
		b.reads = append(b.reads, &single)
	}
	b.askEach(ctx, slices.DeleteFunc(slices.Clone(sources), b.isSilent))
	r.Mask, r.Blocks, r.refused = 0, nil, false
	for _, single := range b.reads {
		r.Mask, r.Blocks = r.Mask|single.Mask, append(r.Blocks, single.Blocks[0])
	}
}

func (b *batch) isSilent(s source) bool { return slices.Contains(b.silent, s.Disk) }

// askEach asks one copy after another, until all reads are done. The request to a silent copy is cancelled before the
// next one starts, so a slow link does not carry the data twice.
func (b *batch) askEach(ctx context.Context, sources []source) {
	if len(sources) == 0 {
		return
	}
	sources = rotated(sources, b.rotation())
	for len(sources) > 0 && len(b.reads) > 0 && ctx.Err() == nil {
		i := b.client.best(sources, b.client.suspects.list())
		if err := b.ask(ctx, sources[i]); err != nil && ctx.Err() == nil {
			b.silent = append(b.silent, sources[i].Disk)
			b.failed(sources[i].Disk, err)
		}
		sources = slices.Delete(sources, i, i+1)
		if b.reads = slices.DeleteFunc(b.reads, (*read).isDone); len(b.reads) > 0 {
			b.client.locations.set(b.segment, nil)
		}
	}
}

// rotation spreads the batches of a long read over equal copies. A series of small reads stays with one node, whose
// threads and processor caches then stay warm. Concurrent reads still spread, because best prefers an idle node.
func (b *batch) rotation() int {
	if len(b.reads) == 1 && isSmall(b.reads[0].Data) {
		return b.client.rotation + b.part
	}
	return b.client.rotation + b.reads[0].Slot/batchSlots
}

// rotated returns the sources in the order of their nodes, beginning at another one for each rotation. So one rotation
// chooses the same node for all segments that lie on the same nodes.
func rotated(sources []source, rotation int) []source {
	sources = slices.Clone(sources)
	slices.SortStableFunc(sources, func(a, b source) int { return cmp.Compare(a.Node, b.Node) })
	first := rotation % len(sources)
	return slices.Concat(sources[first:], sources[:first])
}

// best returns the index of the copy to read: one that works, is complete, is near, and has the least outstanding work.
func (c *Client) best(sources []source, suspects []slot.DiskID) (best int) {
	var least [4]uint64
	for i, s := range sources {
		cost := [...]uint64{fields.Bit(s.isSuspect(suspects)), fields.Bit(s.Incomplete),
			uint64(c.distance(s.Location)), uint64(c.peers.at(s.Address).outstanding.Load())}
		if i == 0 || slices.Compare(cost[:], least[:]) < 0 {
			best, least = i, cost
		}
	}
	return best
}

func (b *batch) failed(disk slot.DiskID, err error) {
	b.failing.Lock()
	defer b.failing.Unlock()
	b.unreachable = err
	b.awaited = append(b.awaited, disk)
	if !slices.Contains(b.failures, disk) {
		b.failures = append(b.failures, disk)
	}
	if b.client.suspects.add(disk, suspectFor) {
		b.client.Log.Warn("a read from the pool failed; trying the other copies", "segment", b.segment, "error", err)
	}
}

// ask reads from one whole copy.
func (b *batch) ask(ctx context.Context, from source) error {
	var wants []want
	for _, r := range b.reads {
		wants = append(wants, want{r.Slot, r.Mask})
	}
	return b.request(ctx, from, frameGet, wants, func(in vectorReader, i int) (outcome, error) {
		r := b.reads[i]
		refusal, err := r.receive(in)
		r.refused = r.refused || errors.Is(refusal, errors.KindCorrupt)
		r.absent = r.absent || errors.Is(refusal, errors.KindNotExist)
		if refusal != nil {
			return outcome{refusal: refusal}, err
		}
		return outcome{damaged: r.Mask}, err
	})
}

// outcome is the result of the reply for one slot.
type outcome struct {
	refusal error
	damaged slot.Mask
}

// request gets slots from one copy, and reports damage to its node. receive reads the reply for wants[i].
func (b *batch) request(ctx context.Context, from source, typ frameType, wants []want,
	receive func(in vectorReader, i int) (outcome, error)) error {
	q := request{typ: typ, disk: from.Disk, segment: b.segment, shard: from.Shard, patience: b.patience,
		background: b.background, wants: wants}
	var blocks int64
	for _, w := range wants {
		blocks += int64(w.mask.Count())
	}
	p := b.client.peers.at(from.Address)
	q.pipelined = b.client.peers.pipelines(b.opt.Pattern)
	p.outstanding.Add(blocks)
	defer p.outstanding.Add(-blocks)
	limit := p.gets
	if b.background {
		limit = p.others
	}
	return b.client.peers.call(ctx, p, limit, q, func(call *call) (err error) {
		damage := request{typ: frameDamaged, disk: from.Disk, segment: b.segment, shard: from.Shard}
		call.window.shard = from.Shard
		isStream := blocks >= int64(from.Shard.SlotBlocks())
		if isStream {
			b.client.streams.Add(1)
			defer b.client.streams.Add(-1)
		}
		for i, w := range wants {
			if isStream {
				call.window.limitAsReader(call.socket, p, int(b.client.streams.Load()))
			}
			got, err := receive(call, i)
			switch {
			case err != nil:
				return err
			case got.damaged != 0:
				damage.wants = append(damage.wants, want{w.slot, got.damaged})
			case errors.Is(got.refusal, errors.KindTimeout), errors.Is(got.refusal, errors.KindTooNew): // the node's last frame
				return got.refusal
			case got.refusal != nil && !lacks(got.refusal):
				b.failed(from.Disk, got.refusal)
			}
		}
		if len(damage.wants) > 0 {
			_, err = call.socket.Write(damage.encode())
		}
		return err
	})
}

// receive reads the reply for one slot, and removes the good blocks from r. After err the connection is unusable.
func (r *read) receive(in vectorReader) (refusal, err error) {
	f, err := readFrame(in, bodyBytesMax)
	if err != nil {
		return nil, err
	}
	if f.typ == frameFailure {
		return f.failure(), nil
	}
	var head Slot
	if err := f.head(r.Segment, &head); err != nil || head.Ref != r.Ref {
		return nil, errBadFrame
	}
	wanted := r.Data
	if r.Blocks == nil {
		r.whole.Info, r.whole.Sums = head.Info, head.Sums
		wanted = r.whole.Data()
	}
	if head.Info != wanted.Info {
		_, err := io.CopyN(io.Discard, in, int64(head.Mask.Count())*slot.BlockSize)
		return nil, err
	}
	bad, err := readBlocks(in, wanted, &head.Sums)
	if err != nil || bad.Mask == wanted.Mask { // only a good block proves the owner
		return nil, err
	}
	if r.Data = bad; r.whole != nil {
		for _, block := range wanted.Mask.All() {
			r.whole.Sums[block] = head.Sums[block]
		}
	}
	return nil, nil
}
