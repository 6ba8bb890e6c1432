package thumbnail

import (
	"cmp"
	"context"
	"io"
	"time"
)

// decodeTimeMax ends a small file that keeps a decoder busy, such as a progressive JPEG with thousands of scans.
const decodeTimeMax = 20 * time.Second

// source reads a file for one request. It tells the failures of the cluster from those of the picture.
type source struct {
	ctx     context.Context
	file    io.ReaderAt
	readErr error
	waited  time.Duration // for the file
}

func (s *source) ReadAt(p []byte, off int64) (int, error) {
	if err := s.failure(); err != nil {
		return 0, err
	}
	start := time.Now()
	n, err := s.file.ReadAt(p, off)
	s.waited += time.Since(start)
	if err != io.EOF {
		s.readErr = err
	}
	return n, err
}

func (s *source) failure() error { return cmp.Or(s.readErr, s.ctx.Err()) }

// timedReader stops a decoder whose request has ended, or whose time is up. Waiting for the file does not count.
type timedReader struct {
	content io.Reader
	from    *source
	start   time.Time
}

func (s *source) timed(content io.Reader) timedReader {
	s.waited = 0
	return timedReader{content: content, from: s, start: time.Now()}
}

func (r timedReader) isOverdue() bool { return time.Since(r.start)-r.from.waited > decodeTimeMax }

func (r timedReader) Read(p []byte) (int, error) {
	if err := r.from.failure(); err != nil {
		return 0, err
	}
	if r.isOverdue() {
		return 0, errTooSlow
	}
	return r.content.Read(p)
}
