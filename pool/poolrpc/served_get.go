package poolrpc

import (
	"context"
	"net"
	"sync"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/net/transport"
	"dfs/pool/slot"
)

// get serves a request for blocks or for rows.
func (c *served) get(ctx context.Context, q request) error {
	c.owed.Store(int32(len(q.wants)))
	if isLong := len(q.wants) > 1; isLong {
		transport.PaceFrom(c.socket, progress.FarRoundTrip)
	}
	limit := c.server.gets
	if q.background {
		limit = c.server.others
	}
	if err := limit.acquire(ctx); err != nil {
		return err
	}
	release := sync.OnceFunc(limit.release)
	defer release()
	if served, err := c.getRun(ctx, q); served || err != nil {
		return err
	}
	batch := q.mostlyWanted()
	for _, w := range q.wants {
		s := c.server.slots.get()
		s.Batch, batch = batch, ""
		supply, err := c.read(ctx, q, w, s, release)
		if err == nil {
			err = c.reply(q.replyWith(s, supply)...)
			c.server.slots.put(s)
		} else if ctx.Err() == nil && !errors.Is(err, errors.KindTimeout) {
			err = c.reply(blame(q.disk, err).encode())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mostlyWanted returns the slots that are worth prefetching.
func (q request) mostlyWanted() (slots slot.Set) {
	for _, w := range q.wants {
		if len(q.wants) > 1 && w.mask.Count() >= q.shard.SlotBlocks()/2 {
			slots = slots.Union(slot.SetOf(w.slot))
		}
	}
	return slots
}

// read reads one wanted slot. release frees the request's permit. A program's read runs on the connection's goroutine.
func (c *served) read(ctx context.Context, q request, w want, into *Slot, release func()) (supply Supply, err error) {
	into.Ref, into.Shard = q.part().Ref(w.slot), q.shard
	into.MayBlock = !q.background
	read := func(ctx context.Context) (err error) {
		if q.typ == frameGetRows {
			supply, err = c.server.disks.ReadRows(ctx, q.disk, into, w.mask, q.background)
			return err
		}
		into.Mask = w.mask
		return c.server.disks.Read(ctx, q.disk, into, q.background)
	}
	work := diskWork{disk: q.disk}
	if into.MayBlock {
		err = c.onDiskBlocking(ctx, &blockingRead{work: work, patience: q.patience, release: release}, read)
	} else {
		err = c.server.onDisk(ctx, work, q.patience, read)
	}
	if err == nil && q.typ == frameGet && into.Mask == 0 {
		err = errors.New(errors.KindNotExist, "slot %v has none of the wanted blocks", into.Ref)
	}
	return supply, err
}

func (q request) replyWith(s *Slot, supply Supply) net.Buffers {
	if q.typ == frameGetRows {
		return s.encodeRows(supply)
	}
	return s.encode()
}
