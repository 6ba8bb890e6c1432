package readconn

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/net/linger"
	"dfs/internal/net/link"
	"dfs/internal/net/transport"
)

// conn is a client's connection. One goroutine uses it at a time.
type conn struct {
	net.Conn
	in     transport.VectorReader
	expiry *time.Timer // closes the connection when it has been idle for idleMax
	linger linger.Waiter
	link   *link.Link

	// Scratch space, kept between reads.
	request []byte
	head    [replyHeadBytes]byte
	buffers [][]byte
}

// greet sends the hello and waits for the node to accept it, at most until ctx ends.
func greet(ctx context.Context, raw net.Conn, instance uint64) (*conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	reply := make([]byte, len(Magic))
	_, err := raw.Write(appendHello(nil, instance))
	if err == nil {
		_, err = io.ReadFull(raw, reply)
	}
	if !stop() || err != nil || string(reply) != Magic {
		_ = raw.Close()
		return nil, errors.New(errors.KindUnavailable, "the node has not accepted a read connection")
	}
	return &conn{Conn: raw, in: transport.NewVectorReader(raw), linger: linger.On(raw)}, nil
}

// exchange sends r and receives its reply. It fails if the node is silent for patience. After an error the connection
// is unusable.
func (c *conn) exchange(ctx context.Context, r Request, data [][]byte, patience time.Duration) (reply Reply, status byte, err error) {
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		return Reply{}, 0, err
	}
	c.request = appendRequest(c.request[:0], r)
	if _, err := c.Write(c.request); err != nil {
		return Reply{}, 0, err
	}
	reply.Bitmaps = make([]byte, r.bitmapBytes())
	c.buffers = append(append(c.buffers[:0], c.head[:], reply.Bitmaps), data...)
	defer clear(c.buffers)
	c.linger.Wait(r.lingerLimit())
	defer c.linger.Arrived()
	transfer, reported := c.link.Begin(), time.Now()
	for rest, received := c.buffers, 0; ; {
		n, err := c.in.Read(rest)
		if isSlow := os.IsTimeout(err) && transfer.Moving(c.Conn); err != nil && !isSlow {
			return Reply{}, 0, err
		}
		rest, received = transport.Advance(rest, n), received+n
		if len(rest) == 0 || received == replyHeadBytes && c.head[0] != statusOK {
			reply.Index = binary.LittleEndian.Uint64(c.head[1:])
			return reply, c.head[0], nil
		}
		if err := ctx.Err(); err != nil {
			return Reply{}, 0, err
		}
		now := time.Now()
		if now.Sub(reported) >= progress.Tick {
			reported = now
			progress.Excuse(ctx, progress.Tick+patience)
		}
		if err := c.SetReadDeadline(now.Add(patience)); err != nil {
			return Reply{}, 0, err
		}
	}
}
