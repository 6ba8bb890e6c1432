package progress

import "time"

const (
	// WindowTime is the time in which a full Window should drain.
	WindowTime = time.Second
	// windowFirst takes 8 s at 256 kbit/s. A fast link multiplies it within a few round trips.
	windowFirst = 256 << 10
	windowMin   = 32 << 10
	windowMax   = 1 << 30
)

// Window is the most bytes that a queue in front of a link should hold. It starts small, and follows the measured rate.
// The zero value is ready for use. It has no lock of its own.
type Window struct {
	growth int64
	drains int64 // a decaying maximum of the bytes that have moved in WindowTime
}

// Bytes returns the current size.
func (w *Window) Bytes() int64 { return windowFirst + w.growth }

// BytesIn returns what the link has lately moved in d, at best. It is 0 before the first Note.
func (w *Window) BytesIn(d time.Duration) int64 {
	return int64(float64(w.drains) * d.Seconds() / WindowTime.Seconds())
}

// Note records that a transfer of bytes took so long from entering the queue, which then held queued bytes with it.
//
// A quick transfer never shrinks the window, because a short one measures the round trip and not the rate. It adds at
// most twice its own bytes, because a router may let a first burst pass at full speed.
func (w *Window) Note(bytes, queued int64, took time.Duration) {
	size := w.Bytes()
	drains := int64(float64(queued) * WindowTime.Seconds() / max(took, time.Microsecond).Seconds())
	w.drains = max(drains, w.drains/8*7)
	if took > WindowTime {
		w.drains = drains
		size = min(size, drains)
	} else if inUse := queued >= size/4; inUse {
		size = max(size, min(size+2*bytes, drains))
	}
	w.growth = min(max(size, windowMin), windowMax) - windowFirst
}
