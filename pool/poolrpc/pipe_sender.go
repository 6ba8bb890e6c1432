package poolrpc

import (
	"net"
	"sync"
	"time"

	"dfs/internal/net/transport"
)

// senderHeartbeatEvery is well below the receiver's stallMax.
const senderHeartbeatEvery = stallMax / 3

// slotSender writes the frames of one Put, and heartbeats between them. A node forwards only whole slots. Without the
// heartbeats, the next node would give up while a slot is still arriving from a slow writer.
type slotSender struct {
	socket net.Conn

	mu             sync.Mutex
	timer          *time.Timer
	closed, broken bool
}

func newSlotSender(socket net.Conn) *slotSender {
	s := &slotSender{socket: socket}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer = time.AfterFunc(senderHeartbeatEvery, func() {
		_ = s.send(net.Buffers{frame{typ: frameHeartbeat}.encode()}) // close reports an error
	})
	return s
}

// send is a sendFunc.
func (s *slotSender) send(buffers net.Buffers) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.broken {
		return errNotSent
	}
	if _, err := transport.WriteBuffers(s.socket, buffers); err != nil {
		s.broken = true
		return errNotSent
	}
	s.timer.Reset(senderHeartbeatEvery)
	return nil
}

// close ends the use of the socket, and reports whether a write has failed.
func (s *slotSender) close() (broken bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.timer.Stop()
	return s.broken
}
