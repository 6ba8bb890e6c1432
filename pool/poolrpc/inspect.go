package poolrpc

import (
	"context"

	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// Locate returns the leader's current segment, or nil, and one location for each of its copies.
func (c *Client) Locate(ctx context.Context, segment slot.SegmentID) (*table.Segment, []pool.Location, error) {
	found, err := c.locate(ctx, segment)
	var copies []pool.Location
	for _, s := range found.sources {
		copies = append(copies, s.Location)
	}
	return found.segment, copies, err
}

// Probe reads blocks, and returns those that the copies cannot supply. It fails if a copy that may have them does not work.
func (c *Client) Probe(ctx context.Context, copies []pool.Location, blocks slot.Info) (slot.Mask, error) {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	s := c.slots.get()
	defer c.slots.put(s)
	s.Info = blocks
	r := &read{Data: s.Data()}
	b := batch{client: c, segment: blocks.Segment, patience: patienceMax, reads: []*read{r}}
	if b.try(ctx, sourcesAt(copies)); r.Mask == 0 {
		return 0, nil
	}
	if ctx.Err() != nil {
		return r.Mask, interrupted(ctx, b.unreachable)
	}
	return r.Mask, b.unreachable
}

// Readable reads a slot as background work. It returns the blocks that the copies have supplied, and with any of those
// the slot's owner. A copy that does not work supplies none.
func (c *Client) Readable(ctx context.Context, copies []pool.Location, ref slot.Ref) slot.Info {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	r := &read{Ref: ref, Mask: slot.Full, whole: c.slots.get()}
	defer c.slots.put(r.whole)
	b := batch{client: c, segment: ref.Segment, patience: patienceMax, background: true, reads: []*read{r}}
	b.try(ctx, sourcesAt(copies))
	readable := slot.Info{Ref: ref, Owner: r.whole.Owner, Mask: r.whole.Mask}
	if wasAssembled := r.refused && r.Blocks == nil; !wasAssembled { // assemble enters only good blocks
		readable.Mask &^= r.Mask
	}
	return readable
}

// Summary implements pool.Inspector. It makes one attempt. KindNotExist means that the disk lacks the copy.
func (c *Client) Summary(ctx context.Context, at pool.Location, segment slot.SegmentID) (list []slot.Info, err error) {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	p := c.peers.at(at.Address)
	q := request{typ: frameSummary, disk: at.Disk, segment: segment, shard: at.Shard, patience: patienceMax}
	err = c.peers.call(ctx, p, p.others, q, func(call *call) error {
		f, err := readFrame(call, listBytesMax)
		if err != nil {
			return err
		}
		if f.typ != frameList {
			return f.failure()
		}
		list, err = f.list(segment)
		return err
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}
