package copytree

import (
	"cmp"
	"io"
	"time"
)

const (
	// A cluster replies to a write when the write is durable, so chunksMax writes must be in progress to fill a link.
	chunkBytes, chunksMax = 1 << 20, 12
	gapMax                = 100 * time.Millisecond
)

// chunk is a write in progress.
type chunk struct {
	data    []byte
	written int
	took    time.Duration
	result  chan error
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

func (p *pacer) end(took time.Duration) { p.ended, p.gap = p.ended+1, min(took/chunksMax*7/8, gapMax) }

// copyOverlapped copies the start of a file of the given size to an empty regular file, and sets both offsets behind it.
// It leaves the last chunk to the caller, so that a target with the full size is complete.
func (t transfer) copyOverlapped(size int64) (err error) {
	var (
		pending    []*chunk
		sent, done int64
		readErr    error
		spare      []byte
		pace       pacer
	)
	for more := true; more || len(pending) > 0; {
		if more = err == nil && readErr == nil && sent+chunkBytes < size; more && len(pending) < pace.limit() {
			pace.start()
			var c *chunk
			c, readErr = t.startChunk(spare, sent)
			pending, sent, spare = append(pending, c), sent+int64(len(c.data)), nil
		} else if len(pending) > 0 {
			c := pending[0]
			if result := <-c.result; err == nil {
				err, done = result, done+int64(c.written)
				t.progress.add(int64(c.written))
			}
			pace.end(c.took)
			pending, spare = pending[1:], c.data
		}
	}
	if err != nil {
		if !isUnreachable(err) {
			_ = t.out.Truncate(done) // removes the chunks behind the gap; err is the cause to report
		}
		return err
	}
	if readErr == io.EOF || readErr == io.ErrUnexpectedEOF { // the source has shrunk
		readErr = nil
	}
	_, err = t.out.Seek(done, io.SeekStart)
	return cmp.Or(readErr, err)
}

// startChunk writes what it could read, even if it returns an error. buf may be nil.
func (t transfer) startChunk(buf []byte, off int64) (*chunk, error) {
	if buf == nil {
		buf = make([]byte, chunkBytes)
	}
	n, err := io.ReadFull(t.in, buf)
	c := &chunk{data: buf[:n], result: make(chan error, 1)}
	go func() {
		start := time.Now()
		n, err := t.out.WriteAt(c.data, off)
		c.written, c.took = n, time.Since(start)
		c.result <- err
	}()
	return c, err
}
