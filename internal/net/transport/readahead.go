package transport

import "io"

// readAhead is a buffered reader that has a buffer only while much input is waiting. So a short message is not
// copied, and an idle connection has a buffer only if its last read was exactly as long as it could be. readAhead owns
// the buffer from a read into it until its last byte is consumed.
type readAhead struct {
	source  io.Reader // returns either bytes or an error
	backlog bool      // the last read of source was as long as it could be
	buffer  *[gatherBytes]byte
	rest    []byte // the part of buffer that has not been consumed
}

func (r *readAhead) Read(p []byte) (int, error) {
	if r.buffer == nil && !r.backlog {
		n, err := r.source.Read(p)
		r.backlog = n == len(p)
		return n, err
	}
	var err error
	if r.buffer == nil {
		var n int
		r.buffer = gatherBuffers.Get().(*[gatherBytes]byte)
		n, err = r.source.Read(r.buffer[:])
		r.rest, r.backlog = r.buffer[:n], n == gatherBytes
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	if len(r.rest) == 0 {
		gatherBuffers.Put(r.buffer)
		r.buffer, r.rest = nil, nil
	}
	return n, err
}
