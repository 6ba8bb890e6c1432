package share

import (
	"sync"
	"time"

	"dfs/internal/client/fileconn"
)

// gatherWait is how long data may wait for the rest of its piece.
const gatherWait = time.Second

// Writer is a fileconn.Stream for a client that may stall: it flushes by itself. It is safe for concurrent use.
type Writer struct {
	mu      sync.Mutex
	stream  *fileconn.Stream
	timer   *time.Timer
	flushAt time.Time
}

// NewWriter returns a Writer. The caller must call Flush at the end.
func (b *Buffers) NewWriter(file fileconn.StreamTarget) *Writer {
	return &Writer{stream: b.chunks.NewStream(file, 0)}
}

// WriteAt implements io.WriterAt. Its error may be that of an earlier write.
func (w *Writer) WriteAt(p []byte, off int64) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, err := w.stream.WriteAt(p, off)
	if beganPiece := w.stream.Buffered() <= n; beganPiece {
		w.scheduleFlush()
	}
	return n, err
}

func (w *Writer) scheduleFlush() {
	w.flushAt = time.Now().Add(gatherWait)
	if w.timer == nil {
		w.timer = time.AfterFunc(gatherWait, w.flushIfDue)
	} else {
		w.timer.Reset(gatherWait)
	}
}

// flushIfDue does nothing if the timer fired while a write waited for the cluster.
func (w *Writer) flushIfDue() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stream.Buffered() > 0 && !time.Now().Before(w.flushAt) {
		_ = w.stream.Flush() // the next call returns the error
	}
}

// Flush returns once the file has all earlier writes.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stream.Flush()
}
