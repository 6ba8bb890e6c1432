package readconn

import (
	"context"
	"encoding/binary"
	"io"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/net/linger"
)

const (
	lengthBytes = 8
	// messageBytesMax bounds the message of a commit, and that of its reply.
	messageBytesMax = 64 << 10
)

// CommitFunc serves one commit. It owns the request's message.
type CommitFunc func(ctx context.Context, request []byte) (reply []byte, err error)

// Commit sends a message to the node's CommitFunc, and returns the reply. It fails at once if no connection is free,
// and then opens one for later calls. It also fails after patience. After an error, the outcome is unknown.
func (p *Pool) Commit(request []byte, patience time.Duration) ([]byte, error) {
	c := p.take()
	if c == nil {
		return nil, errNoConn
	}
	reply, status, err := c.commit(request, patience)
	if err != nil {
		p.drop(c) // the node's log may only be slow
		return nil, errors.New(errors.KindUnavailable, "read connection: %w", err)
	}
	p.put(c, true)
	if status != statusOK {
		return nil, errFailed
	}
	return reply, nil
}

// commit sends a message and receives the reply. After an error the connection is unusable.
func (c *conn) commit(request []byte, patience time.Duration) (reply []byte, status byte, err error) {
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, 0, err
	}
	c.request = appendCommit(c.request[:0], request)
	if _, err := c.Write(c.request); err != nil {
		return nil, 0, err
	}
	c.linger.Wait(linger.ForCommit)
	defer c.linger.Arrived()
	reply, err = readMessage(c, c.head[:])
	return reply, c.head[0], err
}

// serveCommit receives one commit, and replies.
func serveCommit(ctx context.Context, in io.Reader, out io.Writer, commit CommitFunc) error {
	request, err := readMessage(in, make([]byte, tagBytes+lengthBytes))
	if err != nil {
		return err
	}
	message, err := commit(ctx, request)
	if err != nil {
		message = nil
	}
	_, err = out.Write(appendMessage([]byte{statusOf(err)}, message))
	return err
}

func appendCommit(b, message []byte) []byte {
	return appendMessage(binary.LittleEndian.AppendUint64(b, commitTag), message)
}

func appendMessage(b, message []byte) []byte {
	return append(binary.LittleEndian.AppendUint64(b, uint64(len(message))), message...)
}

// readMessage fills head, which ends with the length of a message, and returns that message.
func readMessage(in io.Reader, head []byte) ([]byte, error) {
	if _, err := io.ReadFull(in, head); err != nil {
		return nil, err
	}
	length := binary.LittleEndian.Uint64(head[len(head)-lengthBytes:])
	if length > messageBytesMax {
		return nil, errors.New(errors.KindInvalid, "a commit or its reply of %d bytes", length)
	}
	message := make([]byte, length)
	_, err := io.ReadFull(in, message)
	return message, err
}
