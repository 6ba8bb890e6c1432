package poolrpc

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/slot"
)

// unansweredMax bounds the Puts of one connection that wait for their syncs.
const unansweredMax = 16

// put receives a Put. Its sync and its reply follow in the background, while the connection's next Put arrives.
func (c *served) put(ctx context.Context, q request) error {
	_ = c.socket.SetReadDeadline(time.Time{}) // end sets the next one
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
	previous, answered := c.answered, make(chan struct{})
	c.answered = answered
	c.server.serving.Go(func() {
		defer close(answered)
		defer c.unanswered.release()
		diskTime, err := c.awaitDurable(ctx, q, written, onward)
		<-previous
		if err != nil {
			c.fail(q.disk, err)
		} else if c.reply(encodeDone(diskTime)) == nil {
			c.end()
		}
	})
	return nil
}

// awaitDurable returns when this copy and the onward ones have synced a Put, with the longest of their disk times.
func (c *served) awaitDurable(ctx context.Context, q request, written stored, onward []*pipedPut) (time.Duration, error) {
	began := time.Now()
	if err := c.server.sync(ctx, q, written.slots); err != nil {
		return 0, err
	}
	diskTime := written.slowestWrite + time.Since(began)
	for _, put := range onward {
		if err := put.verdict(ctx); err != nil {
			return 0, err
		}
		diskTime = max(diskTime, put.diskTime)
	}
	return diskTime, nil
}

// take receives and writes the slots. onward are the Puts that pass them on to other nodes.
func (c *served) take(ctx context.Context, q request) (written stored, onward []*pipedPut, err error) {
	c.window.shard, c.limitsWindow = q.shard, true
	switch {
	case q.typ == frameStripe:
		return c.takeStripe(ctx, q)
	case q.shard != slot.Whole:
		written, err = c.takeShard(ctx, q)
		return written, nil, err
	}
	return c.takeChain(ctx, q)
}

// takeChain passes each slot on before it writes the slot. The sockets' buffers keep both links busy during a write.
func (c *served) takeChain(ctx context.Context, q request) (written stored, onward []*pipedPut, err error) {
	limit := c.server.puts[len(q.chain)]
	if err := limit.acquire(ctx); err != nil {
		return stored{}, nil, err
	}
	defer limit.release()
	copies, err := c.server.copies(ctx, q)
	if err != nil {
		return stored{}, nil, err
	}
	c.limitsWindow = len(copies) == 1+len(q.chain) // a stream from another copy must be able to catch up after a pause
	if len(q.chain) == 0 {
		written, err = c.store(ctx, q, func(s *Slot) error { return c.receive(q.segment, s) })
		return written, nil, err
	}
	rest := q
	rest.disk, rest.chain = q.chain[0], q.chain[1:]
	following, err := q.locate(copies)
	if err != nil {
		return stored{}, nil, err
	}
	next, err := c.onward.send(ctx, routeAlong(following), rest, func(forward sendFunc) (err error) {
		written, err = c.store(ctx, q, func(s *Slot) error {
			if err := c.receive(q.segment, s); err != nil {
				return err
			}
			return forward(s.encode())
		})
		return err
	})
	return written, []*pipedPut{next}, err
}

// locate finds the Put's other disks among the copies of its layout.
func (q request) locate(copies []pool.Location) (others []pool.Location, _ error) {
	for _, disk := range q.chain {
		i := slices.IndexFunc(copies, func(at pool.Location) bool {
			return at.Disk == disk && at.Shard.Width() == q.shard.Width()
		})
		if i < 0 {
			return nil, blame(disk, errors.New(errors.KindNotExist, "it has no copy of segment %v", q.segment))
		}
		others = append(others, copies[i])
	}
	return others, nil
}

// copies returns the copies of the Put's segment in this node's table.
func (s *Server) copies(ctx context.Context, q request) ([]pool.Location, error) {
	ctx, stop := watch(ctx, s.peers.patience(q), func() (_, _ uint64) { return 0, 0 })
	defer stop()
	copies, err := s.disks.Copies(ctx, q.part(), q.index)
	if err != nil && ctx.Err() != nil {
		return nil, errors.New(errors.KindUnavailable, "its node has not received the table of log index %d", q.index)
	}
	return copies, err
}

// stored is what a Put has written on this node.
type stored struct {
	slots        slot.Set
	slowestWrite time.Duration
}

// store writes the slots of a Put. produce fills the buffer of each.
func (c *served) store(ctx context.Context, q request, produce func(*Slot) error) (stored, error) {
	in := intake{server: c.server, q: q}
	defer in.release()
	written := make([]int, 0, q.slots)
	for left := q.slots; left > 0; left-- {
		s := in.next(left)
		if err := produce(s); err != nil {
			return stored{}, err
		}
		written = append(written, s.Slot)
		if err := in.write(ctx); err != nil {
			return stored{}, err
		}
	}
	if err := in.await(); err != nil {
		return stored{}, err
	}
	return stored{slots: slot.SetOf(written...), slowestWrite: in.slowest}, nil
}

// sync makes the slots of a Put durable. It is short even after a long Put, because the disk writes behind.
func (s *Server) sync(ctx context.Context, q request, written slot.Set) error {
	if written == "" {
		return nil
	}
	return s.onDisk(ctx, diskWork{disk: q.disk, writing: true}, q.patience, func(ctx context.Context) error {
		return s.disks.Sync(ctx, q.disk, q.part(), written)
	})
}

// receive reads and verifies one slot, or its rows in s.Shard.
func (c *served) receive(segment slot.SegmentID, s *Slot) error {
	if c.limitsWindow {
		c.window.limitAsNode(c.socket, c.server.receivingPuts())
	}
	c.receiving.Arm()
	defer c.receiving.Disarm()
	if err := s.receive(c.in, segment); err != nil {
		return errors.New(errors.KindUnavailable, "receiving a slot: %v", err)
	}
	return nil
}

func (s *Slot) receive(in vectorReader, segment slot.SegmentID) error {
	f, err := readFrame(in, bodyBytesMax)
	if err != nil {
		return err
	}
	if s.Shard == slot.Whole {
		err = f.head(segment, s)
	} else {
		err = f.allRows(slot.Part{Segment: segment, Shard: s.Shard}, &s.Head)
	}
	if err != nil {
		return err
	}
	if err := fill(in, rowsAt(s.Rows(), s.Row)); err != nil {
		return err
	}
	if s.Check(s.Rows(), s.Row) != 0 {
		return errors.New(errors.KindCorrupt, "slot %v was damaged on its way", s.Ref)
	}
	return nil
}
