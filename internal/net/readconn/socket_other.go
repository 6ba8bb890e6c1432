//go:build !linux

package readconn

type ioVector struct{}

func (c *conn) readVector(buffers [][]byte) (int, error) { return c.Read(buffers[0]) }
