package poolrpc

import (
	"context"

	"golang.org/x/sync/errgroup"

	"dfs/pool"
	"dfs/pool/slot"
)

// queuedShardsMax bounds the slots that wait for one other disk, so that a short pause there does not stop the rest.
const queuedShardsMax = 2

// takeStripe receives whole slots, and cuts them into shards. It writes its own shard, and puts each other one.
func (c *served) takeStripe(ctx context.Context, q request) (written stored, onward []*pipedPut, err error) {
	if err := c.server.cuts.acquire(ctx); err != nil {
		return stored{}, nil, err
	}
	defer c.server.cuts.release()
	copies, err := c.server.copies(ctx, q)
	if err != nil {
		return stored{}, nil, err
	}
	others, err := q.locate(copies)
	if err != nil {
		return stored{}, nil, err
	}
	group, ctx := errgroup.WithContext(ctx)
	legs := make([]leg, len(others))
	onward = make([]*pipedPut, len(others))
	for i, to := range others {
		legs[i] = leg{to, make(chan *Slot, queuedShardsMax)}
		group.Go(func() (err error) {
			onward[i], err = c.putShard(ctx, q, legs[i])
			return err
		})
	}
	group.Go(func() (err error) {
		whole := c.server.slots.get()
		defer c.server.slots.put(whole)
		written, err = c.store(ctx, q, func(own *Slot) error {
			if err := c.receive(q.segment, whole); err != nil {
				return err
			}
			return c.server.cut(ctx, whole, own, legs)
		})
		return err
	})
	err = group.Wait()
	return written, onward, err
}

// leg is the way of one shard to its disk, which may be on this node too.
type leg struct {
	to    pool.Location
	queue chan *Slot
}

// cut fills own, and queues a shard for each leg.
func (s *Server) cut(ctx context.Context, whole, own *Slot, legs []leg) error {
	shards, images := make([]*Slot, len(legs)), []*slot.Image{&own.Image}
	for i, l := range legs {
		shards[i] = s.slots.get()
		shards[i].Shard = l.to.Shard
		images = append(images, &shards[i].Image)
	}
	if err := s.coder.Cut(&whole.Image, images...); err != nil {
		return err
	}
	for i, l := range legs {
		select {
		case l.queue <- shards[i]:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// putShard sends a leg's slots as they are cut.
func (c *served) putShard(ctx context.Context, stripe request, l leg) (*pipedPut, error) {
	q := stripe
	q.typ, q.chain = framePut, nil
	q.disk, q.shard = l.to.Disk, l.to.Shard
	return c.onward.send(ctx, route{l.to.Address}, q, func(send sendFunc) error {
		for range q.slots {
			select {
			case s := <-l.queue:
				if err := send(s.encodeRows(Supply{Rows: s.Rows(), HasHead: true})); err != nil {
					return err
				}
				c.server.slots.put(s)
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		return nil
	})
}

// takeShard receives and writes a shard that another node has cut.
func (c *served) takeShard(ctx context.Context, q request) (stored, error) {
	c.server.shardPuts.Add(1)
	defer c.server.shardPuts.Add(-1)
	if _, err := c.server.copies(ctx, q); err != nil { // the write needs a table with the grant
		return stored{}, err
	}
	return c.store(ctx, q, func(s *Slot) error { return c.receive(q.segment, s) })
}
