package hop

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func tcpPacket(size int, flags byte) []byte {
	p := make([]byte, size)
	p[0], p[9], p[33] = 0x45, 6, flags
	return p
}

func TestShapes(t *testing.T) {
	const ms = time.Millisecond
	data := tcpPacket(1000, 0x10)
	for name, c := range map[string]struct {
		shape    Shape
		packets  [][]byte
		arrivals []time.Duration
	}{
		"perfect": {Shape{}, [][]byte{data}, []time.Duration{0}},
		"cut":     {Shape{Loss: 1}, [][]byte{data}, nil},
		"a full queue": {Shape{BitsPerSecond: 80_000, Queue: 150 * ms, Delay: 5 * ms},
			[][]byte{data, data, data}, []time.Duration{105 * ms, 205 * ms}},
		"large packets": {Shape{PacketMax: 1000}, [][]byte{tcpPacket(1001, 0x10), data}, []time.Duration{0}},
		"a firewall": {Shape{DropsSYN: true},
			[][]byte{tcpPacket(60, 0x02), tcpPacket(60, 0x12), data}, []time.Duration{0, 0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			var arrivals []time.Duration
			var delivered int64
			h := New(rand.New(rand.NewPCG(1, 1)), func(p []byte) {
				arrivals = append(arrivals, time.Since(start))
				delivered += int64(len(p))
			})
			h.Set(c.shape)
			for _, p := range c.packets {
				h.Send(p)
			}
			time.Sleep(time.Second)
			if passed := h.Passed(); passed != delivered || !slices.Equal(arrivals, c.arrivals) {
				t.Errorf("%s: arrivals %v, want %v; counted %d of %d bytes", name, arrivals, c.arrivals, passed, delivered)
			}
		})
	}
}
