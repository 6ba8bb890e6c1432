package poolrpc

import (
	"bufio"
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/transport"
	"dfs/internal/pool/slot"
)

// The states of a served connection.
const (
	connNew = iota
	connBusy
	connIdle
	connEvicted
)

// served is the node's end of a pool connection.
type served struct {
	server  *Server
	socket  net.Conn
	in      *bufio.Reader
	state   atomic.Int32
	writing permits
	owed    atomic.Int32 // replies that the caller still expects; no heartbeat may follow the last one
}

func (c *served) serve() {
	ctx, cancel := context.WithCancel(c.server.ctx)
	context.AfterFunc(ctx, func() { _ = c.socket.Close() })
	defer cancel()
	_ = c.socket.SetReadDeadline(time.Now().Add(stallMax)) // here and below, the read reports a closed socket
	if v, err := c.in.ReadByte(); err != nil {
		return
	} else if v != version {
		c.fail(0, errors.New(errors.KindTooNew, "the node does not know version %d of pool connections: upgrade it", v))
		return
	}
	c.server.serving.Go(func() {
		defer cancel() // the caller has gone, so its request ends
		c.sendHeartbeats(ctx)
	})
	for {
		f, err := readFrame(c.in, bodyBytesMax)
		if err != nil || c.state.Swap(connBusy) == connEvicted {
			return
		}
		q, err := f.request()
		if err == nil {
			err = c.handle(ctx, q)
		}
		if err != nil {
			c.fail(q.disk, err)
			return
		}
		c.state.Store(connIdle)
		_ = c.socket.SetReadDeadline(time.Now().Add(stallMax))
	}
}

func (c *served) handle(ctx context.Context, q request) error {
	switch q.typ {
	case framePut:
		return c.put(ctx, q)
	case frameGet:
		return c.get(ctx, q)
	case frameSummary:
		return c.summary(ctx, q)
	}
	for _, w := range q.wants {
		c.server.disks.Damaged(q.disk, slot.Ref{Segment: q.segment, Slot: w.slot})
	}
	return nil
}

func (c *served) sendHeartbeats(ctx context.Context) {
	ticker := time.NewTicker(heartbeatEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if c.heartbeat() != nil {
				return
			}
		}
	}
}

func (c *served) heartbeat() error {
	c.writing <- struct{}{}
	defer c.writing.release()
	if c.owed.Load() <= 0 {
		return nil
	}
	return c.write(net.Buffers{frame{typ: frameHeartbeat}.encode()})
}

func (c *served) reply(buffers ...[]byte) error {
	c.writing <- struct{}{}
	defer c.writing.release()
	c.owed.Add(-1)
	return c.write(buffers)
}

func (c *served) write(buffers net.Buffers) error {
	_ = c.socket.SetWriteDeadline(time.Now().Add(stallMax)) // the write reports a closed socket
	_, err := transport.WriteBuffers(c.socket, buffers)
	if err != nil {
		_ = c.socket.Close() // nothing may follow a partial write
	}
	return err
}

// fail sends the connection's last frame, and waits for the caller to close. A socket that is closed with unread input
// is reset, which could destroy the frame.
func (c *served) fail(disk slot.DiskID, err error) {
	c.owed.Store(0)
	if c.server.ctx.Err() == nil && c.reply(blame(disk, err).encode()) == nil {
		_ = c.socket.SetReadDeadline(time.Now().Add(patienceMax))
		_, _ = io.Copy(io.Discard, c.in)
	}
}

func (c *served) get(ctx context.Context, q request) error {
	c.owed.Store(int32(len(q.wants)))
	limit := c.server.gets
	if q.background {
		limit = c.server.others
	}
	if err := limit.acquire(ctx); err != nil {
		return err
	}
	defer limit.release()
	var batch slot.Set
	for _, w := range q.wants {
		if len(q.wants) > 1 && w.mask.Count() >= slot.PieceBlocks/2 {
			batch = batch.Union(slot.SetOf(w.slot))
		}
	}
	for _, w := range q.wants {
		s := c.server.slots.get()
		s.Batch, batch = batch, ""
		s.Info = slot.Info{Ref: slot.Ref{Segment: q.segment, Slot: w.slot}, Mask: w.mask}
		err := c.server.onDisk(ctx, diskWork{disk: q.disk}, q.patience, func(ctx context.Context) error {
			return c.server.disks.Read(ctx, q.disk, s, q.background)
		})
		if err == nil && s.Mask == 0 {
			err = errors.New(errors.KindNotExist, "slot %v has none of the wanted blocks", s.Ref)
		}
		if err == nil {
			err = c.reply(s.encode()...)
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

func (c *served) summary(ctx context.Context, q request) error {
	c.owed.Store(1)
	if err := c.server.others.acquire(ctx); err != nil {
		return err
	}
	defer c.server.others.release()
	var list []slot.Info
	err := c.server.onDisk(ctx, diskWork{disk: q.disk}, stallMax, func(ctx context.Context) (err error) {
		list, err = c.server.disks.Summary(ctx, q.disk, q.segment)
		return err
	})
	if err != nil {
		return err
	}
	return c.reply(encodeList(list))
}
