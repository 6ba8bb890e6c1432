package link

import (
	"net"
	"sync"
	"time"

	"dfs/internal/net/transport"
)

const (
	// MessageTimeMax bounds the time in which one message crosses a served connection, however steadily it moves. So a
	// client that trickles bytes holds a node's buffers no longer.
	MessageTimeMax = 5 * time.Minute
	watchEvery     = time.Second
)

// Direction picks the bytes that count as progress.
type Direction func(transport.TCPState) uint64

// Inbound counts what has arrived.
func Inbound(s transport.TCPState) uint64 { return s.Received }

// Outbound counts what the peer has acknowledged.
func Outbound(s transport.TCPState) uint64 { return s.Acked }

// Watchdog replaces a socket's deadline for one message after another. It is safe for concurrent use.
// It sees no progress on a local socket, so Patience bounds the whole message there.
type Watchdog struct {
	Conn      net.Conn
	Direction Direction
	Patience  time.Duration // for which no byte may move
	Expire    func()        // must not block, or call the Watchdog

	mu             sync.Mutex
	timer          *time.Timer
	armed          bool
	bytes          uint64
	still, elapsed time.Duration // counted in ticks, so that a pause of this process is not blamed on the peer

	stillMax, elapsedMax time.Duration
}

// Arm begins the time of a message.
func (w *Watchdog) Arm() { w.ArmFor(w.Patience, MessageTimeMax) }

// ArmFor is Arm for a message with its own limits, in place of Patience and MessageTimeMax.
func (w *Watchdog) ArmFor(stillMax, elapsedMax time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stillMax, w.elapsedMax = stillMax, elapsedMax
	w.armed = true
	w.still, w.elapsed = 0, 0
	if w.timer == nil {
		w.timer = time.AfterFunc(watchEvery, w.tick)
	} else {
		w.timer.Reset(watchEvery)
	}
}

// Disarm ends that time. Expire is not called afterwards.
func (w *Watchdog) Disarm() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.armed = false
}

func (w *Watchdog) tick() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.armed {
		return
	}
	w.elapsed += watchEvery
	w.still += watchEvery
	if state, ok := transport.TCPStateOf(w.Conn); ok && w.Direction(state) != w.bytes {
		w.bytes = w.Direction(state)
		w.still = 0
	}
	if w.still >= w.stillMax || w.elapsed >= w.elapsedMax {
		w.Expire()
		return
	}
	w.timer.Reset(watchEvery)
}
