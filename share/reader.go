package share

import "io"

// Reader prefetches for consecutive reads. It must not outlive one request of a client, or it would serve stale data.
// It is not safe for concurrent use.
type Reader struct {
	file    io.ReaderAt
	buffers *Buffers
	size    int64
	next    int64 // where the last read ended
	ahead   []*prefetch
}

type prefetch struct {
	off  int64
	done chan struct{}
	data []byte
	err  error
}

// NewReader returns a Reader that prefetches nothing beyond size. The caller must call Discard at the end.
func (b *Buffers) NewReader(file io.ReaderAt, size int64) *Reader {
	return &Reader{file: file, buffers: b, size: size, next: -1}
}

// ReadAt implements io.ReaderAt.
func (r *Reader) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = r.readSome(p[n:], off+int64(n))
		n += more
		r.next = off + int64(n)
	}
	return n, err
}

func (r *Reader) readSome(p []byte, off int64) (int, error) {
	if off == r.next {
		r.prefetch(off)
	} else {
		r.Discard()
	}
	if len(r.ahead) == 0 {
		return r.file.ReadAt(p, off)
	}
	first := r.ahead[0]
	<-first.done
	rest := first.data[off-first.off:]
	n := copy(p, rest)
	if n < len(rest) {
		return n, nil
	}
	r.buffers.chunks.Release(first.data)
	if r.ahead = r.ahead[1:]; first.err != nil {
		r.Discard()
	}
	return n, first.err
}

func (r *Reader) prefetch(off int64) {
	if n := len(r.ahead); n > 0 {
		off = r.ahead[n-1].off + pieceBytes
	}
	for ; len(r.ahead) < Parallel && off < r.size; off += pieceBytes {
		buffer := r.buffers.chunks.Take()
		if buffer == nil {
			return
		}
		p := &prefetch{off: off, done: make(chan struct{})}
		r.ahead = append(r.ahead, p)
		go func() {
			defer close(p.done)
			n, err := r.file.ReadAt(buffer[:min(pieceBytes, r.size-p.off)], p.off)
			p.data, p.err = buffer[:n], err
		}()
	}
}

// Discard frees what is prefetched.
func (r *Reader) Discard() {
	for _, p := range r.ahead {
		<-p.done
		r.buffers.chunks.Release(p.data)
	}
	r.ahead = nil
}
