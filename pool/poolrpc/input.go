package poolrpc

import (
	"bufio"
	"io"
	"net"

	"dfs/internal/net/transport"
	"dfs/pool/slot"
)

// buffered saves a plain connection a system call for each block. TLS has a buffer of its own.
func buffered(socket net.Conn) *bufio.Reader {
	if _, hasCipher := transport.Unwrap(socket).(*transport.Conn); hasCipher {
		return bufio.NewReaderSize(transport.Reader(socket), 512)
	}
	return bufio.NewReaderSize(transport.Reader(socket), 32<<10)
}

// replies is what a caller reads. Where it can, it receives blocks straight into their places in a cache.
type replies struct {
	*bufio.Reader
	vector transport.VectorReader
}

func newReplies(socket net.Conn) *replies {
	const headAndBlock = 2 * slot.BlockSize
	r := &replies{vector: transport.NewVectorReader(socket)}
	if r.vector.IsDirect() {
		r.Reader = bufio.NewReaderSize(transport.Reader(socket), headAndBlock)
	} else {
		r.Reader = buffered(socket)
	}
	return r
}

type vectorReader interface {
	readVector(buffers [][]byte) (int, error)
}

func (r *replies) readVector(buffers [][]byte) (int, error) {
	if r.Buffered() > 0 || !r.vector.IsDirect() {
		return r.Read(buffers[0])
	}
	return r.vector.Read(buffers)
}

// fill reads into each block in turn.
func fill(in io.Reader, blocks [][]byte) error {
	read := func(buffers [][]byte) (int, error) { return io.ReadFull(in, buffers[0]) }
	if v, ok := in.(vectorReader); ok {
		read = v.readVector
	}
	for rest := join(nil, blocks); len(rest) > 0; {
		n, err := read(rest)
		if rest = transport.Advance(rest, n); err != nil && len(rest) > 0 {
			return err
		}
	}
	return nil
}
