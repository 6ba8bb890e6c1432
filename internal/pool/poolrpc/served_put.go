package poolrpc

import (
	"context"
	"net"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/pool"
	"dfs/internal/pool/slot"
)

// unansweredMax bounds the Puts of one connection that wait for their syncs.
const unansweredMax = 16

// put receives a Put. Its sync and its reply follow in the background, while the connection's next Put arrives.
func (c *served) put(ctx context.Context, q request) error {
	c.owed.Add(1)
	if err := c.heartbeat(); err != nil { // a caller may send no slot before this
		return err
	}
	if err := c.unanswered.acquire(ctx); err != nil {
		return err
	}
	written, onward, err := c.take(ctx, q)
	if err != nil {
		return err
	}
	_ = c.socket.SetReadDeadline(time.Time{}) // end sets the next one
	previous, answered := c.answered, make(chan struct{})
	c.answered = answered
	c.server.serving.Go(func() {
		defer close(answered)
		defer c.unanswered.release()
		err := c.server.sync(ctx, q, written)
		if err == nil && onward != nil {
			err = onward.verdict(ctx)
		}
		<-previous
		if err != nil {
			c.fail(q.disk, err)
		} else if c.reply(frame{typ: frameDone}.encode()) == nil {
			c.end()
		}
	})
	return nil
}

// take receives, forwards and writes the slots. onward is nil at the end of the chain.
func (c *served) take(ctx context.Context, q request) (written slot.Set, onward *pipedPut, err error) {
	limit := c.server.puts[len(q.chain)]
	if err := limit.acquire(ctx); err != nil {
		return "", nil, err
	}
	defer limit.release()
	copies, err := c.server.copies(ctx, q)
	if err != nil {
		return "", nil, err
	}
	c.fromWriter = len(copies) == 1+len(q.chain)
	if len(q.chain) == 0 {
		written, err = c.store(ctx, q, func(net.Buffers) error { return nil })
		return written, nil, err
	}
	rest := q
	rest.disk, rest.chain = q.chain[0], q.chain[1:]
	to, err := routeOf(q, copies)
	if err != nil {
		return "", nil, err
	}
	onward, err = c.onward.send(ctx, to, rest, func(forward sendFunc) (err error) {
		written, err = c.store(ctx, q, forward)
		return err
	})
	return written, onward, err
}

// routeOf finds the rest of a Put's chain among the copies.
func routeOf(q request, copies []pool.Location) (to route, _ error) {
	for _, disk := range q.chain {
		i := slices.IndexFunc(copies, func(at pool.Location) bool { return at.Disk == disk })
		if i < 0 {
			return nil, blame(disk, errors.New(errors.KindNotExist, "it has no copy of segment %v", q.segment))
		}
		to = append(to, copies[i].Address)
	}
	return to, nil
}

// copies returns the copies of the Put's segment in this node's table.
func (s *Server) copies(ctx context.Context, q request) ([]pool.Location, error) {
	ctx, stop := watch(ctx, s.peers.patience(q), func() (_, _ uint64) { return 0, 0 })
	defer stop()
	copies, err := s.disks.Copies(ctx, q.segment, q.index)
	if err != nil && ctx.Err() != nil {
		return nil, errors.New(errors.KindUnavailable, "its node has not received the table of log index %d", q.index)
	}
	return copies, err
}

// store passes each slot on before it writes the slot. The sockets' buffers keep both links busy during a write.
func (c *served) store(ctx context.Context, q request, forward sendFunc) (slot.Set, error) {
	in := intake{server: c.server, q: q}
	defer in.release()
	written := make([]int, 0, q.slots)
	for left := q.slots; left > 0; left-- {
		s := in.next(left)
		if err := c.receive(q.segment, s); err != nil {
			return "", errors.New(errors.KindUnavailable, "receiving a slot: %v", err)
		}
		if err := forward(s.encode()); err != nil {
			return "", err
		}
		written = append(written, s.Slot)
		if err := in.write(ctx); err != nil {
			return "", err
		}
	}
	return slot.SetOf(written...), in.await()
}

// sync makes the slots of a Put durable. It is short even after a long Put, because the disk writes behind.
func (s *Server) sync(ctx context.Context, q request, written slot.Set) error {
	if written == "" {
		return nil
	}
	return s.onDisk(ctx, diskWork{disk: q.disk, writing: true}, q.patience, func(ctx context.Context) error {
		return s.disks.Sync(ctx, q.disk, q.segment, written)
	})
}

// receive reads and verifies one slot.
func (c *served) receive(segment slot.SegmentID, s *Slot) error {
	if c.fromWriter { // a stream from another copy must be able to catch up after a pause
		c.window.shareAsNode(c.socket, c.server.receivingPuts())
	}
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
