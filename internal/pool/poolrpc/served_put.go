package poolrpc

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/pool"
	"dfs/internal/pool/slot"
)

// syncBlocks is how much of a long Put is written before a sync starts in the background. The last sync is then short.
const syncBlocks = 4 << 20 / slot.BlockSize

func (c *served) put(ctx context.Context, q request) error {
	c.owed.Store(1)
	if err := c.heartbeat(); err != nil { // the caller sends no slot before this
		return err
	}
	limit := c.server.puts[len(q.chain)]
	if err := limit.acquire(ctx); err != nil {
		return err
	}
	defer limit.release()
	next, err := c.server.nextCopy(ctx, q)
	if err != nil {
		return err
	}
	if next == nil {
		err = c.store(ctx, q, func(net.Buffers) error { return nil })
	} else {
		onward := q
		onward.disk, onward.chain = q.chain[0], q.chain[1:]
		err = c.server.peers.call(ctx, next, nil, onward, func(call *call) error {
			return call.put(func(forward sendFunc) error { return c.store(ctx, q, forward) })
		})
	}
	if err != nil {
		return err
	}
	return c.reply(frame{typ: frameDone}.encode())
}

// nextCopy finds the chain's next node in this node's table. It returns nil at the end of the chain.
func (s *Server) nextCopy(ctx context.Context, q request) (*peer, error) {
	ctx, stop := watch(ctx, q.patience+2*time.Duration(s.peers.delay.Load()), func() (_, _ uint64) { return 0, 0 })
	defer stop()
	copies, err := s.disks.Copies(ctx, q.segment, q.index)
	if err != nil && ctx.Err() != nil {
		return nil, errors.New(errors.KindUnavailable, "its node has not received the table of log index %d", q.index)
	}
	if err != nil || len(q.chain) == 0 {
		return nil, err
	}
	i := slices.IndexFunc(copies, func(at pool.Location) bool { return at.Disk == q.chain[0] })
	if i < 0 {
		return nil, blame(q.chain[0], errors.New(errors.KindNotExist, "it has no copy of segment %v", q.segment))
	}
	return s.peers.at(copies[i].Address), nil
}

// store receives, forwards, writes and syncs the slots of a Put. The sockets' buffers keep both links busy during a write.
func (c *served) store(ctx context.Context, q request, forward sendFunc) error {
	group, ctx := errgroup.WithContext(ctx)
	server, work, syncDue := c.server, diskWork{disk: q.disk, writing: true}, make(chan struct{}, 1)
	var synced atomic.Pointer[slot.Set] // what the next sync must cover
	group.Go(func() error {
		sync := func(ctx context.Context) error { return server.disks.Sync(ctx, q.disk, q.segment, *synced.Load()) }
		for range syncDue {
			if err := server.onDisk(ctx, work, q.patience, sync); err != nil {
				return err
			}
		}
		return nil
	})
	group.Go(func() error {
		defer close(syncDue)
		s, unsynced, written := server.slots.get(), 0, []int(nil)
		write := func(ctx context.Context) error { return server.disks.Write(ctx, q.disk, s) }
		for left := q.slots; left > 0 && ctx.Err() == nil; left-- {
			if err := c.receive(q.segment, s); err != nil {
				return errors.New(errors.KindUnavailable, "receiving a slot: %v", err)
			}
			if err := forward(s.encode()); err != nil {
				return err
			}
			if err := server.onDisk(ctx, work, q.patience, write); err != nil {
				return err
			}
			written = append(written, s.Slot)
			if unsynced += s.Mask.Count(); unsynced >= syncBlocks || left == 1 {
				unsynced = 0
				synced.Store(new(slot.SetOf(written...)))
				chans.Wake(syncDue)
			}
		}
		server.slots.put(s)
		return ctx.Err()
	})
	if err := group.Wait(); err != nil {
		return blame(q.disk, err)
	}
	return nil
}

// receive reads and verifies one slot.
func (c *served) receive(segment slot.SegmentID, s *Slot) error {
	_ = c.socket.SetReadDeadline(time.Now().Add(stallMax)) // the read reports a closed socket
	f, err := readFrame(c.in, bodyBytesMax)
	if err != nil {
		return err
	}
	if err := f.head(segment, s); err != nil {
		return err
	}
	bad, err := readBlocks(c.in, s.Data(), &s.Sums)
	if err == nil && bad.Mask != 0 {
		return errors.New(errors.KindCorrupt, "slot %v was damaged on its way", s.Ref)
	}
	return err
}
