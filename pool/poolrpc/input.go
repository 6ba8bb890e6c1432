package poolrpc

import (
	"bufio"
	"io"
	"net"

	"dfs/internal/net/transport"
	"dfs/pool/slot"
)

// vectorReader can receive blocks straight into their places in a cache.
type vectorReader interface {
	io.Reader
	// readVector is Read for several buffers, none of them empty.
	readVector(buffers [][]byte) (int, error)
}

// input is what arrives on a pool connection.
type input struct {
	*bufio.Reader
	vector transport.VectorReader
}

func newInput(socket net.Conn) *input {
	const frameAndBlock, frameAlone = 2 * slot.BlockSize, 512
	vector, bufferBytes := transport.NewVectorReader(socket), frameAndBlock
	if !vector.IsDirect() { // TLS has a buffer of its own
		bufferBytes = frameAlone
	}
	return &input{bufio.NewReaderSize(transport.Reader(socket), bufferBytes), vector}
}

func (r *input) readVector(buffers [][]byte) (int, error) {
	if r.Buffered() > 0 || !r.vector.IsDirect() {
		return r.Read(buffers[0])
	}
	return r.vector.Read(buffers)
}

// fill reads into each block in turn.
func fill(in vectorReader, blocks [][]byte) error {
	for rest := join(nil, blocks); len(rest) > 0; {
		n, err := in.readVector(rest)
		if rest = transport.Advance(rest, n); err != nil && len(rest) > 0 {
			return err
		}
	}
	return nil
}
