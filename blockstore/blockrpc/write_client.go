package blockrpc

import (
	"context"
	"io"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/loglimit"
	"dfs/internal/wire/blockpb"
)

// stalePatience is how long a refused epoch is not tried again, unless a newer one is told.
const stalePatience = time.Second

// damagedMax is how often in a row the next record may come damaged to a leader. Then it is not the way that damages it.
const damagedMax = 5

// runWrites sends the records and calls their done functions until the client is closed.
func (c *Client) runWrites() {
	b := newBackoff()
	damaged := 0 // times in a row
	for {
		switch c.w.next() {
		case workStop:
			return
		case workFail:
			for {
				r, err, ok := c.w.failNext()
				if !ok {
					break
				}
				r.done(0, err)
			}
			continue
		}
		acked, err := c.writeOnce()
		if acked {
			b.Reset()
			damaged = 0
		}
		kind := errors.KindOf(err)
		if kind == errors.KindCorrupt {
			damaged++
		}
		switch {
		case c.ctx.Err() != nil:
		case finalForWriter(kind), damaged == damagedMax:
			c.opts.Log.Error("write-back has stopped: the cluster refuses this session's writes", "writer", c.session.Writer, "err", err)
			c.w.fail(err)
		case kind == errors.KindStaleEpoch:
			c.w.waitEpoch(stalePatience)
		default:
			_ = b.Wait(c.ctx) // the loop looks at the context
		}
	}
}

// finalForWriter: the session is over, or its next record can never be applied,
// and so none after it.
func finalForWriter(k errors.Kind) bool {
	switch k {
	case errors.KindDeadWriter, errors.KindWrongToken, errors.KindNoReserve, errors.KindInvalid, errors.KindTooNew:
		return true
	}
	return false
}

// writeOnce finds the leader and sends records to it until that ends, with an
// error always. acked tells whether any was acknowledged.
func (c *Client) writeOnce() (acked bool, err error) {
	c.w.waitEpoch(0)
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	lctx, lcancel := context.WithTimeout(ctx, c.opts.AttemptTimeout)
	conn, l, err := c.cluster.Leader(lctx)
	lcancel()
	if err != nil {
		c.leaderless++
		c.opts.Log.Log(ctx, loglimit.Thinned(slog.LevelWarn, c.leaderless), "write-back is waiting for a leader; dirty data is kept", "writer", c.session.Writer, "err", err)
		return false, errors.New(errors.KindUnavailable, "%w", err)
	}
	c.leaderless = 0
	st := &clientStream{addr: l.Address, cancel: cancel}
	c.w.begin(st)
	defer c.w.end(st)
	acked, err = c.streamTo(ctx, conn, st)
	switch errors.KindOf(err) {
	case errors.KindStaleEpoch:
		c.w.refused(st.epoch)
	case errors.KindInterrupted: // by SetEpoch, the watch, or Close
	default:
		c.cluster.Failed(st.addr, err)
	}
	return acked, err
}

// streamTo sends records on a new stream and takes in its answers.
func (c *Client) streamTo(ctx context.Context, conn *grpc.ClientConn, st *clientStream) (acked bool, err error) {
	stream, err := blockpb.NewBlockStoreClient(conn).Write(ctx)
	if err != nil {
		return false, err
	}
	c.wg.Add(2)
	go func() {
		defer c.wg.Done()
		c.send(stream, st)
	}()
	go func() {
		defer c.wg.Done()
		c.watch(ctx, st)
	}()
	for {
		in, err := stream.Recv()
		if err != nil {
			if err == io.EOF {
				err = errors.New(errors.KindUnavailable, "the node at %s ended the stream of records", st.addr)
			}
			return acked, err
		}
		c.headroom.acknowledged(in.Headroom)
		if conns := c.cluster.ReadConns(st.addr); conns != nil && in.Instance != 0 {
			conns.Offer(in.Instance)
		}
		for _, a := range in.Acks {
			r, ok := c.w.acked(a.Seq, a.Index)
			if !ok {
				return acked, errors.New(errors.KindUnavailable, "the node at %s acknowledged record %d out of turn", st.addr, a.Seq)
			}
			acked = true
			c.w.allowShortcut(st, in.Instance != 0 && isQuick(r.at))
			r.done(a.Index, nil)
			c.w.released(&r)
		}
	}
}

// send sends the records from the first not acknowledged on, and what comes.
func (c *Client) send(stream grpc.BidiStreamingClient[blockpb.WriteRequest, blockpb.WriteResponse], st *clientStream) {
	for first := true; ; first = false {
		seq, record, ok := c.w.take(st)
		if !ok {
			return
		}
		req := &blockpb.WriteRequest{Seq: seq, Record: record}
		if first {
			req = c.firstRequest(st, seq, record)
		}
		if stream.Send(req) != nil {
			return // Recv tells why
		}
	}
}

// firstRequest returns a request that also names the session.
func (c *Client) firstRequest(st *clientStream, seq uint64, record []byte) *blockpb.WriteRequest {
	return &blockpb.WriteRequest{Writer: uint64(c.session.Writer), Token: c.session.Token[:], Epoch: uint64(st.epoch),
		Seq: seq, Record: record}
}

// watch asks around when the leader answers nothing, and gives the stream up
// when another leads: a leader that is cut off or stopped says nothing.
func (c *Client) watch(ctx context.Context, st *clientStream) {
	t := time.NewTicker(c.opts.StallTimeout / 2)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		if !c.w.stalled(c.opts.StallTimeout) {
			continue
		}
		if err := c.cluster.Refresh(ctx); err != nil {
			continue
		}
		lctx, cancel := context.WithTimeout(ctx, c.opts.StallTimeout)
		_, l, err := c.cluster.Leader(lctx)
		cancel()
		if err == nil && l.Address != st.addr {
			c.opts.Log.Warn("write-back is switching to the new leader", "writer", c.session.Writer, "silent", st.addr, "leader", l.Address)
			st.cancel()
			return
		}
	}
}
