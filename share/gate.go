package share

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"golang.org/x/sync/semaphore"
)

const (
	lengthBytes = 4
	headBytes   = 9 << 10 // holds two paths
	// requestsMax is the number of requests of one connection that a library works on at once.
	requestsMax = 8
)

// Protocol is what a Gate must know about messages, which begin with a length of four bytes.
type Protocol interface {
	// Length returns the length of the whole message.
	Length(head []byte) int
	// Request sees the first 9 KiB of a request, and may change them. If it returns a reply, the library does not
	// get the request. An error ends the connection.
	Request(g *Gate, head []byte) (reply []byte, err error)
	// Reply sees the first write of each of the library's replies.
	Reply(head []byte)
}

// Gate stands between a connection and a protocol's library. It bounds the requests in flight, and lets a Protocol
// order them and serve those that the library lacks. The library must write one reply at a time.
type Gate struct {
	ctx      context.Context
	cancel   context.CancelFunc
	conn     io.WriteCloser
	in       *bufio.Reader
	protocol Protocol
	slots    *semaphore.Weighted

	unread, unwritten int // bytes of the current request and of the current reply
}

// NewGate returns the connection to give to the library. The context ends when the connection fails.
func NewGate(ctx context.Context, conn io.ReadWriteCloser, p Protocol) (*Gate, context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	return &Gate{ctx: ctx, cancel: cancel, conn: conn, in: bufio.NewReaderSize(conn, headBytes), protocol: p,
		slots: semaphore.NewWeighted(requestsMax)}, ctx
}

// Await waits until at most n earlier requests lack their replies.
func (g *Gate) Await(n int64) error {
	err := g.slots.Acquire(g.ctx, requestsMax-n)
	if err == nil {
		g.slots.Release(requestsMax - n)
	}
	return err
}

// Read implements io.Reader.
func (g *Gate) Read(p []byte) (n int, err error) {
	for g.unread == 0 && err == nil {
		err = g.admit()
	}
	if err == nil {
		n, err = g.in.Read(p[:min(len(p), g.unread)])
		g.unread -= n
	}
	if err != nil {
		g.cancel()
	}
	return n, err
}

func (g *Gate) admit() error {
	head, err := g.in.Peek(lengthBytes)
	if err != nil {
		return err
	}
	length := g.protocol.Length(head)
	if length <= lengthBytes || length > pieceBytes {
		return fmt.Errorf("a request of %d bytes", length)
	}
	if head, err = g.in.Peek(min(length, headBytes)); err != nil {
		return err
	}
	reply, err := g.protocol.Request(g, head)
	if err != nil {
		return err
	}
	if reply == nil {
		if err = g.slots.Acquire(g.ctx, 1); err == nil {
			g.unread = length
		}
		return err
	}
	if err := g.Await(0); err != nil {
		return err
	}
	if _, err = g.in.Discard(length); err == nil {
		_, err = g.conn.Write(reply)
	}
	return err
}

// Write implements io.Writer.
func (g *Gate) Write(p []byte) (int, error) {
	if err := g.ctx.Err(); err != nil || len(p) == 0 {
		return 0, err
	}
	if g.unwritten == 0 {
		g.unwritten = g.protocol.Length(p)
		g.protocol.Reply(p)
	}
	n, err := g.conn.Write(p)
	if g.unwritten -= n; err != nil {
		_ = g.Close()
	} else if g.unwritten == 0 {
		g.slots.Release(1)
	}
	return n, err
}

// Close closes the connection.
func (g *Gate) Close() error {
	g.cancel()
	return g.conn.Close()
}
