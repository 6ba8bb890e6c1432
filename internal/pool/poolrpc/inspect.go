package poolrpc

import (
	"context"

	"dfs/internal/pool"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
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
