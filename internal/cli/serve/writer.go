package serve

import (
	"cmp"
	"io"
	"sync"
	"time"
)

// gatherWait is how long data may wait for the rest of its piece.
const gatherWait = time.Second

// Writer gathers consecutive writes into pieces, and sends those in the background. After a failure it sends nothing
// more, and every call returns that error. It is safe for concurrent use.
type Writer struct {
	file    io.WriterAt
	buffers *Buffers
	depth   int

	mu       sync.Mutex
	gathered []byte // ends at end
	end      int64
	timer    *time.Timer
	inFlight []chan error
	err      error
}

// NewWriter returns a Writer with at most depth pieces in flight. With more than one, a failure can leave a hole.
func (b *Buffers) NewWriter(file io.WriterAt, depth int) *Writer {
	return &Writer{file: file, buffers: b, depth: depth}
}

// WriteAt implements io.WriterAt.
func (w *Writer) WriteAt(p []byte, off int64) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if off != w.end { // it may overlap a piece in flight
		w.send()
		w.await(0)
		w.end = off
	}
	for rest := p; len(rest) > 0 && w.err == nil; {
		rest = rest[w.add(rest):]
	}
	if w.err != nil {
		return 0, w.err
	}
	return len(p), nil
}

// add takes the beginning of p, and returns its length.
func (w *Writer) add(p []byte) (n int) {
	if w.gathered == nil {
		if w.gathered = w.buffers.take(); w.gathered == nil {
			if w.await(0); w.err == nil {
				n, w.err = w.file.WriteAt(p, w.end)
			}
			w.end += int64(n)
			return n
		}
		w.timer = time.AfterFunc(gatherWait, func() { _ = w.Flush() })
	}
	n = min(len(p), pieceBytes-len(w.gathered))
	w.gathered, w.end = append(w.gathered, p[:n]...), w.end+int64(n)
	if len(w.gathered) == pieceBytes {
		w.send()
	}
	return n
}

func (w *Writer) send() {
	if w.gathered == nil {
		return
	}
	w.timer.Stop()
	piece, off := w.gathered, w.end-int64(len(w.gathered))
	w.gathered = nil
	if w.await(w.depth - 1); w.err != nil {
		w.buffers.release(piece)
		return
	}
	done := make(chan error, 1)
	w.inFlight = append(w.inFlight, done)
	go func() {
		_, err := w.file.WriteAt(piece, off)
		w.buffers.release(piece)
		done <- err
	}()
}

// await waits until at most n pieces are in flight.
func (w *Writer) await(n int) {
	for ; len(w.inFlight) > n; w.inFlight = w.inFlight[1:] {
		w.err = cmp.Or(w.err, <-w.inFlight[0])
	}
}

// Flush returns once the file has all earlier writes.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.send()
	w.await(0)
	return w.err
}
