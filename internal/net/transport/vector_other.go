//go:build !linux

package transport

type ioVector struct{}

// Read fills only the first buffer.
func (r *VectorReader) Read(buffers [][]byte) (int, error) { return r.conn.Read(buffers[0]) }
