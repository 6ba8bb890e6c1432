package poolrpc

import (
	"context"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/net/transport"
)

const (
	// sendersMax Puts to one node send at a time. The second fills the pauses of the first one's connection.
	sendersMax = 2
	// turnMax keeps a Put that stands still from blocking the others.
	turnMax = 250 * time.Millisecond
	// unsentBytesMax bounds what waits in a socket, so that the end of a write means that the link will soon be free.
	unsentBytesMax = 256 << 10
)

// awaitTurn makes the Puts to one node send in order. If all shared the link, they would all end together, and
// the link would be idle while they pass the rest of the chain and are synced.
func (p *peer) awaitTurn(ctx context.Context) (end func(), err error) {
	if err := p.turn.acquire(ctx); err != nil {
		return nil, err
	}
	expiry := time.AfterFunc(turnMax, p.turn.release)
	return func() {
		if expiry.Stop() {
			p.turn.release()
		}
	}, nil
}

// limitUnsent applies unsentBytesMax. A failure costs only speed.
func limitUnsent(conn net.Conn) {
	tcp, ok := transport.SocketOf(conn).(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentBytesMax)
		})
	}
}
