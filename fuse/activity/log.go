package activity

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
)

const (
	// MaxReaders bounds the readers of a Log.
	MaxReaders = 8
	// BufferBytes bounds the lines that wait for one reader.
	BufferBytes = 1 << 20
)

// Log hands lines to its current readers and never waits for one. The zero value is ready for concurrent use.
type Log struct {
	watched atomic.Bool

	mu      sync.Mutex // also guards the readers' fields
	readers []*Reader
}

// Reader receives the lines that are added after it was opened.
type Reader struct {
	log     *Log
	pending bytes.Buffer
	lost    uint64 // lines dropped since pending was full
	ended   bool
	changed chan struct{} // closed when there is something new; nil while no Read waits
	closed  chan struct{}
}

// Watched reports whether the Log has a reader. Without one, a caller need not format its line.
func (l *Log) Watched() bool { return l.watched.Load() }

// Add passes on a line, which ends with a newline. A reader whose buffer is full loses lines until it has caught up.
func (l *Log) Add(line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.readers {
		switch {
		case r.ended:
		case r.lost > 0 || r.pending.Len()+len(line) > BufferBytes:
			r.lost++
		default:
			r.pending.Write(line)
			r.wakeLocked()
		}
	}
}

// Open adds a reader. The error is of KindBusy if there are MaxReaders already.
func (l *Log) Open() (*Reader, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.readers) >= MaxReaders {
		return nil, errors.New(errors.KindBusy, "the access log has %d readers, the limit", MaxReaders)
	}
	r := &Reader{log: l, closed: make(chan struct{})}
	l.readers = append(l.readers, r)
	l.watched.Store(true)
	return r, nil
}

// EndReaders gives the current readers an end of file, and waits at most for the given time until they are closed.
// An open reader would make an unmount fail with EBUSY.
func (l *Log) EndReaders(wait time.Duration) {
	l.mu.Lock()
	readers := slices.Clone(l.readers)
	for _, r := range readers {
		r.ended = true
		r.wakeLocked()
	}
	l.mu.Unlock()
	timeout := time.After(wait)
	for _, r := range readers {
		select {
		case <-r.closed:
		case <-timeout:
			return
		}
	}
}

func (r *Reader) wakeLocked() {
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

// Read waits for text. It returns 0 at the end of the log, and an error of KindInterrupted when ctx ends.
// A gap is marked where it occurred, by a line that begins with "#".
func (r *Reader) Read(ctx context.Context, dst []byte) (int, error) {
	for {
		n, changed := r.take(dst)
		if changed == nil {
			return n, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, errors.Of(errors.KindInterrupted)
		}
	}
}

// take fills dst, or returns a channel to wait on.
func (r *Reader) take(dst []byte) (int, <-chan struct{}) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	if r.pending.Len() == 0 && r.lost > 0 {
		fmt.Fprintf(&r.pending, "# %d lines lost: the reader was too slow\n", r.lost)
		r.lost = 0
	}
	if r.pending.Len() > 0 || r.ended {
		return copy(dst, r.pending.Next(len(dst))), nil
	}
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return 0, r.changed
}

// Close removes the reader. Call it once.
func (r *Reader) Close() {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readers = slices.DeleteFunc(l.readers, func(other *Reader) bool { return other == r })
	l.watched.Store(len(l.readers) > 0)
	r.ended = true
	r.wakeLocked()
	close(r.closed)
}
