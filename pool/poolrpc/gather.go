package poolrpc

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"dfs/internal/base/fields"
	"dfs/pool/slot"
)

// gather reads from one layout after another, until all reads are done. It never decodes two layouts together.
func (b *batch) gather(ctx context.Context, sources []source) {
	if len(b.reads) == 0 {
		return
	}
	for i, l := range b.client.layoutsOf(sources, b.rotation()) {
		if len(b.reads) == 0 || ctx.Err() != nil {
			return
		}
		if i > 0 {
			b.client.locations.set(b.segment, nil)
		}
		if b.client.peers.pipelines(b.opt.Pattern) {
			l = b.client.peers.preferPipelined(l)
		}
		b.gatherFrom(ctx, l)
	}
}

// layout is the sources of one width, the most promising first.
type layout struct {
	width   int
	sources []source
	trusted int // how many of the first sources are complete, and are not known to have failed
}

// layoutsOf returns the layouts, the most promising first.
func (c *Client) layoutsOf(sources []source, rotation int) (layouts []layout) {
	suspects := c.suspects.list()
	for width := 1; width <= slot.WidthMax; width++ {
		l := layout{width: width}
		rest := slices.DeleteFunc(slices.Clone(sources), func(s source) bool { return s.Shard.Width() != width })
		if len(rest) == 0 {
			continue
		}
		for rest = rotated(rest, rotation); len(rest) > 0; {
			i := c.best(rest, suspects)
			if !rest[i].Incomplete && !rest[i].isSuspect(suspects) {
				l.trusted++
			}
			l.sources = append(l.sources, rest[i])
			rest = slices.Delete(rest, i, i+1)
		}
		layouts = append(layouts, l)
	}
	slices.SortStableFunc(layouts, func(a, b layout) int {
		return cmp.Compare(fields.Bit(a.trusted < a.width), fields.Bit(b.trusted < b.width))
	})
	return layouts
}

// gatherFrom reads in rounds. A round asks several shards in parallel, and then decodes what it can.
func (b *batch) gatherFrom(ctx context.Context, l layout) {
	reads := make([]*rowRead, len(b.reads))
	for i, r := range b.reads {
		reads[i] = newRowRead(b.client, r, l)
		defer reads[i].close()
	}
	for round := 0; ctx.Err() == nil && b.askRound(ctx, l, reads); round++ {
		if round > 0 { // a shard has moved or failed
			b.client.locations.set(b.segment, nil)
		}
	}
	for _, r := range reads {
		r.keepMissing()
	}
	b.reads = slices.DeleteFunc(b.reads, (*read).isDone)
}

// askRound reports false if nothing is left to ask.
func (b *batch) askRound(ctx context.Context, l layout, reads []*rowRead) (asked bool) {
	asks := make([][]*rowsAsk, len(l.sources))
	for _, r := range reads {
		for i, a := range r.plan(b.isSilent) {
			if a != nil {
				asks[i] = append(asks[i], a)
				asked = true
			}
		}
	}
	errs := make([]error, len(l.sources))
	var requests sync.WaitGroup
	for i, from := range l.sources {
		if len(asks[i]) > 0 {
			requests.Go(func() { errs[i] = b.askRows(ctx, from, asks[i]) })
		}
	}
	requests.Wait()
	for i, from := range l.sources {
		if errs[i] != nil && ctx.Err() == nil {
			b.silent = append(b.silent, from.Disk)
			b.failed(from.Disk, errs[i])
		}
		for _, a := range asks[i] {
			a.reader.take(i, a)
		}
	}
	for _, r := range reads {
		r.decode()
	}
	return asked
}

// rowsAsk is the part of a request that concerns one slot.
type rowsAsk struct {
	want
	place  func(row int) []byte
	reader *rowRead // or nil

	// The reply:
	head *slot.Head // nil if the copy has no intact one
	got  slot.Mask  // rows that are in their places, and that fit the head if there is one
}

func (b *batch) askRows(ctx context.Context, from source, asks []*rowsAsk) error {
	wants := make([]want, len(asks))
	for i, a := range asks {
		wants[i] = a.want
	}
	part := slot.Part{Segment: b.segment, Shard: from.Shard}
	return b.request(ctx, from, frameGetRows, wants, func(in vectorReader, i int) (outcome, error) {
		return asks[i].receive(in, part)
	})
}

// receive reads the reply. After an error the connection is unusable.
func (a *rowsAsk) receive(in vectorReader, part slot.Part) (outcome, error) {
	f, err := readFrame(in, bodyBytesMax)
	if err != nil {
		return outcome{}, err
	}
	if f.typ == frameFailure {
		return outcome{refusal: f.failure()}, nil
	}
	head := new(slot.Head)
	supply, err := f.rows(part, head)
	if err != nil || head.Slot != a.slot || supply.Rows&^a.mask != 0 {
		return outcome{}, errBadFrame
	}
	if err := fill(in, rowsAt(supply.Rows, a.place)); err != nil {
		return outcome{}, err
	}
	var bad slot.Mask
	if supply.HasHead {
		a.head = head
		bad = head.Check(supply.Rows, a.place)
	}
	a.got = supply.Rows &^ bad
	return outcome{damaged: bad}, nil
}
