package fileconn

import (
	"io"
	"time"
)

const (
	// ChunkBytes is the size of a Stream's requests.
	ChunkBytes = 1 << 20
	// A node replies to a write when the write is durable, so chunksMax writes must be in flight to fill a link.
	chunksMax = 12
	gapMax    = 100 * time.Millisecond
)

// StreamTarget is a file as a Stream uses it. It is safe for concurrent use.
type StreamTarget interface {
	io.WriterAt
	// WriteInOrder writes at most ChunkBytes once the file is off bytes long. It returns how many bytes are durable.
	// Without an error, those may be fewer than given, or none.
	WriteInOrder(data []byte, off int64) (int, error)
}

// StreamPort is embedded by a file that takes streams. It adds nothing to the exported API of that file.
type StreamPort struct{ target StreamTarget }

// NewStreamPort returns the port of a target.
func NewStreamPort(target StreamTarget) StreamPort { return StreamPort{target} }

func (p StreamPort) streamTarget() StreamTarget { return p.target }

// Streamable is a file with a StreamPort, such as a *posixclient.File.
type Streamable interface{ streamTarget() StreamTarget }

// Stream extends a file with several writes in flight. Whatever fails, the process included, the file gains a prefix of
// the stream. With a node that cannot order writes, they go one at a time.
//
// Nobody else may change the file's size meanwhile. A Stream holds up to 13 MiB, and is not safe for concurrent use.
// After an error, no write is in flight, and every call returns that error.
type Stream struct {
	target  StreamTarget
	next    int64    // the offset of filling
	filling []byte   // not sent yet
	pending []*chunk // oldest first
	spare   []byte
	pace    pacer
	err     error
}

// chunk is a write in flight. Its results are valid once done is closed.
type chunk struct {
	data []byte
	off  int64

	done    chan struct{}
	written int
	took    time.Duration
	err     error
}

// NewStream starts a stream at the end of a file of the given size. It does not use or move the file's offset.
func NewStream(file Streamable, size int64) *Stream {
	return &Stream{target: file.streamTarget(), next: size}
}

// Write copies p into the stream. Only Flush tells whether the bytes have reached the file.
func (s *Stream) Write(p []byte) (accepted int, err error) {
	for accepted < len(p) && s.err == nil {
		n := min(len(p)-accepted, ChunkBytes-len(s.filling))
		s.filling = append(s.filling, p[accepted:accepted+n]...)
		accepted += n
		if len(s.filling) == ChunkBytes {
			s.send()
		}
	}
	return accepted, s.err
}

// Flush returns when all accepted bytes are durable. The stream may go on afterwards.
func (s *Stream) Flush() error {
	if len(s.filling) > 0 {
		s.send()
	}
	s.drain()
	return s.err
}

func (s *Stream) send() {
	if len(s.pending) >= s.pace.limit() {
		if inOrder := s.finishOldest(); !inOrder {
			s.drain() // new writes would wait behind those that must be repeated, and be refused too
		}
	}
	if s.err != nil {
		return
	}
	c := &chunk{data: s.filling, off: s.next, done: make(chan struct{})}
	s.pending = append(s.pending, c)
	s.next += int64(len(c.data))
	s.filling, s.spare = s.spare, nil
	s.pace.start()
	go func() {
		defer close(c.done)
		start := time.Now()
		c.written, c.err = s.target.WriteInOrder(c.data, c.off)
		c.took = time.Since(start)
	}()
}

func (s *Stream) drain() {
	for len(s.pending) > 0 {
		s.finishOldest()
	}
}

// finishOldest completes the oldest write, and reports whether its first request was enough.
func (s *Stream) finishOldest() bool {
	c := s.pending[0]
	s.pending[0] = nil
	s.pending = s.pending[1:]
	<-c.done
	s.pace.end(c.took)
	s.spare = c.data[:0]
	switch {
	case s.err != nil:
	case c.err != nil:
		s.err = c.err
	case c.written < len(c.data): // all earlier bytes are durable, so a plain write leaves no hole
		_, s.err = s.target.WriteAt(c.data[c.written:], c.off+int64(c.written))
	default:
		return true
	}
	return false
}

// pacer spreads the starts of the writes. Writes that start together share the link and end together, and the link is
// then idle while they become durable.
type pacer struct {
	ended   int
	gap     time.Duration
	started time.Time
}

func (p *pacer) limit() int { return min(2+p.ended, chunksMax) }

func (p *pacer) start() {
	time.Sleep(p.gap - time.Since(p.started))
	p.started = time.Now()
}

func (p *pacer) end(took time.Duration) {
	p.ended++
	p.gap = min(took/chunksMax*7/8, gapMax)
}

// OrdersWrites reports whether the node knows filepb.WriteInOrder. It may be called only within a Change.
func (a *Attachment) OrdersWrites() bool { return a.session.GetOrdersWrites() }
