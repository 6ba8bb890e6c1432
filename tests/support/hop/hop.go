// Package hop imitates one direction of a host's link: a bottleneck with a queue, followed by a wire with a delay.
// All of the host's connections share it, whoever their peers are.
package hop

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"sync"
	"time"
)

// DefaultQueue is the queue of a home's router.
const DefaultQueue = 300 * time.Millisecond

// Shape is what a hop does to IPv4 packets. The zero Shape passes them on at once.
type Shape struct {
	BitsPerSecond int64         // 0 is unlimited
	Queue         time.Duration // a packet that would wait longer for the bottleneck is lost; 0 is DefaultQueue
	Delay         time.Duration
	Jitter        time.Duration // a random further delay of up to this time; packets keep their order
	Loss          float64       // the share of packets that is lost; 1 cuts the hop
	PacketMax     int           // larger packets are lost in silence, as at a switch port with a smaller MTU; 0 is no limit
	DropsSYN      bool          // no new TCP connection passes in this direction, as at a firewall
}

// Link is both directions of a host's link.
type Link struct {
	Up, Down Shape // from the host, and to it
	MTU      int   // of the host's interface; 0 is 1500
}

// Both returns the link that has the same shape in both directions.
func Both(s Shape) Link { return Link{Up: s, Down: s} }

// Traffic is the bytes that have crossed a link, with their IP headers. Lost packets do not count.
type Traffic struct{ Up, Down int64 }

// Since returns what has crossed after an earlier reading.
func (t Traffic) Since(earlier Traffic) Traffic {
	return Traffic{Up: t.Up - earlier.Up, Down: t.Down - earlier.Down}
}

// Hop is one direction of a link. Its methods are safe for concurrent use.
type Hop struct {
	deliver func(packet []byte)

	mu      sync.Mutex
	shape   Shape
	random  *rand.Rand
	freeAt  time.Time // when the bottleneck has sent all that is queued
	pending []timedPacket
	passed  int64
}

type timedPacket struct {
	data []byte
	due  time.Time
}

// New returns a perfect hop. deliver must not keep its packet.
func New(random *rand.Rand, deliver func(packet []byte)) *Hop {
	return &Hop{random: random, deliver: deliver}
}

// Set changes the shape for the packets that are sent from now on.
func (h *Hop) Set(s Shape) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shape = s
}

// Passed returns the bytes of all packets that were not lost.
func (h *Hop) Passed() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.passed
}

// Send takes a packet, which the caller may reuse afterwards.
func (h *Hop) Send(packet []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	if h.loses(packet, now) {
		return
	}
	h.passed += int64(len(packet))
	due := h.schedule(len(packet), now)
	if len(h.pending) == 0 && !due.After(now) {
		h.deliver(packet)
		return
	}
	h.pending = append(h.pending, timedPacket{bytes.Clone(packet), due})
	if len(h.pending) == 1 {
		time.AfterFunc(due.Sub(now), h.deliverDue)
	}
}

func (h *Hop) loses(packet []byte, now time.Time) bool {
	s := h.shape
	tooLarge := s.PacketMax > 0 && len(packet) > s.PacketMax
	filtered := s.DropsSYN && opensConnection(packet)
	overflows := s.BitsPerSecond > 0 && h.freeAt.Sub(now) > cmp.Or(s.Queue, DefaultQueue)
	return tooLarge || filtered || overflows || h.random.Float64() < s.Loss
}

// schedule books the bottleneck, and returns the packet's time of arrival.
func (h *Hop) schedule(size int, now time.Time) time.Time {
	s := h.shape
	if h.freeAt.Before(now) {
		h.freeAt = now
	}
	if s.BitsPerSecond > 0 {
		h.freeAt = h.freeAt.Add(time.Duration(size) * 8 * time.Second / time.Duration(s.BitsPerSecond))
	}
	return h.freeAt.Add(s.Delay + time.Duration(h.random.Float64()*float64(s.Jitter)))
}

func (h *Hop) deliverDue() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.pending) > 0 {
		if left := time.Until(h.pending[0].due); left > 0 {
			time.AfterFunc(left, h.deliverDue)
			return
		}
		h.deliver(h.pending[0].data)
		h.pending = h.pending[1:]
	}
}

// opensConnection reports whether the packet is TCP with SYN and without ACK.
func opensConnection(packet []byte) bool {
	const protocolAt, tcp, flagsAt, syn, ack = 9, 6, 13, 0x02, 0x10
	header := int(packet[0]&0x0f) * 4
	return packet[protocolAt] == tcp && len(packet) > header+flagsAt && packet[header+flagsAt]&(syn|ack) == syn
}
