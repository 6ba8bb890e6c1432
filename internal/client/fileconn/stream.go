package fileconn

import (
	"cmp"
	"io"
	"math"
	"time"

	"dfs/internal/base/chans"
)

const (
	// ChunkBytes is the size of a Stream's requests.
	ChunkBytes = 1 << 20
	// A node replies to a write when the write is durable, so chunksMax writes must be in flight to fill a link.
	chunksMax = 12
	gapMax    = 100 * time.Millisecond
	// After a write that took longer than chunkTimeMax, the link is full, and the number in flight starts low again.
	chunkTimeMax = 3 * time.Second
)

// StreamTarget is a file as a Stream uses it. It is safe for concurrent use.
type StreamTarget interface {
	io.WriterAt
	// WriteInOrder writes at most ChunkBytes once the file is off bytes long. It returns how many bytes are durable.
	// Without an error, those may be fewer than given, or none.
	WriteInOrder(data []byte, off int64) (int, error)
	// Size returns the file's length.
	Size() (int64, error)
}

// Stream gathers consecutive writes into chunks, and keeps several in flight. Whatever fails, the process included, the
// file gains a prefix of the stream, unless somebody else extends it between two calls of Flush.
//
// A node orders writes by the file's size. So chunks go one at a time if they overwrite, or if the file has O_APPEND.
//
// A Stream holds up to 13 buffers, and none after Flush. Without a buffer it writes through. It is not safe for
// concurrent use. After an error, no write is in flight, and every call returns that error.
type Stream struct {
	target  StreamTarget
	buffers *Buffers
	next    int64    // the offset of filling
	filling []byte   // not sent yet
	pending []*chunk // oldest first
	// orderedAfter is the offset beyond which only this stream extends the file.
	orderedAfter int64
	pace         pacer
	err          error
}

// notProbed is Stream.orderedAfter until a chunk is full, so that small writes cost no request for the size.
const notProbed = math.MaxInt64

// chunk is a write in flight. Its results are valid once done is closed, which happens in the stream's order.
type chunk struct {
	data    []byte
	off     int64
	ordered bool

	done     chan struct{}
	took     time.Duration
	repeated bool // the node refused the ordered write, or did only a part
	err      error
}

// NewStream starts a stream at off, with buffers of its own. It does not use or move the file's offset.
func NewStream(file StreamTarget, off int64) *Stream { return new(Buffers).NewStream(file, off) }

// NewStream starts a stream that shares b with others.
func (b *Buffers) NewStream(file StreamTarget, off int64) *Stream {
	return &Stream{target: file, buffers: b, next: off, orderedAfter: notProbed}
}

// Buffered returns the number of bytes that wait for the rest of their chunk.
func (s *Stream) Buffered() int { return len(s.filling) }

// WriteAt is Write at an offset. If that is not where the last write ended, it calls Flush first.
func (s *Stream) WriteAt(p []byte, off int64) (int, error) {
	if off != s.next+int64(len(s.filling)) {
		if err := s.Flush(); err != nil {
			return 0, err
		}
		s.next = off
	}
	return s.Write(p)
}

// Write copies p into the stream. Only Flush tells whether the bytes have reached the file.
func (s *Stream) Write(p []byte) (accepted int, err error) {
	for accepted < len(p) && s.err == nil {
		accepted += s.add(p[accepted:])
	}
	return accepted, s.err
}

// Flush returns when all accepted bytes are durable. The stream may go on afterwards.
func (s *Stream) Flush() error {
	if s.filling != nil {
		s.send()
	}
	s.drain()
	s.orderedAfter = notProbed
	return s.err
}

// add accepts the beginning of p, and returns its length.
func (s *Stream) add(p []byte) (n int) {
	if s.filling == nil {
		s.filling = s.takeBuffer()
	}
	if s.err != nil {
		return 0
	}
	if s.filling == nil {
		n, s.err = s.target.WriteAt(p, s.next)
		s.next += int64(n)
		return n
	}
	n = min(len(p), ChunkBytes-len(s.filling))
	s.filling = append(s.filling, p[:n]...)
	if len(s.filling) == ChunkBytes {
		s.probe()
		s.send()
	}
	return n
}

// takeBuffer returns nil only when no write is in flight.
func (s *Stream) takeBuffer() []byte {
	for len(s.pending) > 0 && chans.Closed(s.pending[0].done) {
		s.finishOldest()
	}
	for s.err == nil {
		reserve := 0
		if len(s.pending) > 1 {
			reserve = buffersReserved
		}
		if buffer := s.buffers.takeLeaving(reserve); buffer != nil || len(s.pending) == 0 {
			return buffer
		}
		s.finishOldest()
	}
	return nil
}

// probe finds where the order begins. If the size cannot be read, the chunk goes alone, and may well succeed.
func (s *Stream) probe() {
	if s.orderedAfter != notProbed {
		return
	}
	if size, err := s.target.Size(); err == nil {
		s.orderedAfter = max(size, s.next)
	}
}

func (s *Stream) send() {
	c := &chunk{data: s.filling, off: s.next, ordered: s.next > s.orderedAfter, done: make(chan struct{})}
	s.filling = nil
	s.next += int64(len(c.data))
	if !c.ordered {
		s.drain()
	}
	for len(s.pending) >= s.pace.limit() {
		s.finishOldest()
	}
	if s.err != nil {
		s.buffers.Release(c.data)
		return
	}
	var previous *chunk
	if n := len(s.pending); n > 0 {
		previous = s.pending[n-1]
	}
	s.pending = append(s.pending, c)
	s.pace.start()
	go func() {
		defer close(c.done)
		c.err = c.write(s.target, previous)
		if c.err != nil {
			s.buffers.abandon() // gRPC may still be sending from it
		} else {
			s.buffers.Release(c.data)
		}
	}()
}

// write returns when c and all chunks before it are durable, or have failed.
func (c *chunk) write(target StreamTarget, previous *chunk) (err error) {
	written := 0
	start := time.Now()
	if c.ordered {
		written, err = target.WriteInOrder(c.data, c.off)
		c.took = time.Since(start)
	}
	if previous != nil {
		<-previous.done
		err = cmp.Or(previous.err, err)
	}
	if err != nil || written == len(c.data) {
		return err
	}
	c.repeated = c.ordered
	_, err = target.WriteAt(c.data[written:], c.off+int64(written)) // all earlier bytes are durable
	c.took = cmp.Or(c.took, time.Since(start))
	return err
}

func (s *Stream) drain() {
	for len(s.pending) > 0 {
		s.finishOldest()
	}
}

// finishOldest waits for the oldest write. If that failed or was repeated, it waits for all: new writes would queue
// behind those that must be repeated, and be refused too.
func (s *Stream) finishOldest() {
	c := s.pending[0]
	s.pending[0] = nil
	s.pending = s.pending[1:]
	<-c.done
	s.pace.end(c.took)
	s.err = c.err
	if c.err != nil || c.repeated {
		s.drain()
	}
}

// pacer spreads the starts of the writes. Writes that start together share the link and end together, and the link is
// then idle while they become durable.
type pacer struct {
	ended   int // writes since the last slow one
	gap     time.Duration
	started time.Time
}

// limit is 1 until a write has been quick. On a slow link, a chunk could arrive so long before the previous one that
// the node would refuse it.
func (p *pacer) limit() int { return min(1+2*p.ended, chunksMax) }

func (p *pacer) start() {
	time.Sleep(p.gap - time.Since(p.started))
	p.started = time.Now()
}

func (p *pacer) end(took time.Duration) {
	p.ended++
	if took > chunkTimeMax {
		p.ended = 0
	}
	p.gap = min(took/chunksMax*7/8, gapMax)
}
