package pagecoherence

import (
	"sync"
	"time"

	"dfs/lockserver"
)

// sharingQuiet is how long a file counts as shared after a hand-over of its lock.
const sharingQuiet = 5 * time.Second

// handOvers holds the times of the last two hand-overs of an open file, newest first.
type handOvers struct {
	mu    sync.Mutex
	times [2]time.Time
}

// NoteHandOver notes a revoke of a file that is open here. It counts if the other mount writes, or if this one does.
func (f *File) NoteHandOver(to lockserver.Mode, writable bool) {
	if to != lockserver.None && (!writable || !f.holdsExclusive()) {
		return
	}
	h := &f.handOvers
	h.mu.Lock()
	defer h.mu.Unlock()
	h.times = [2]time.Time{time.Now(), h.times[0]}
}

// WriteShared reports whether the lock was handed over twice recently. Such a file would lose its pages at each
// hand-over, so it is better opened for direct I/O. Descriptors that are already open stay cached: correct, but slower.
func (f *File) WriteShared() bool {
	h := &f.handOvers
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.times[0]) < sharingQuiet && h.times[0].Sub(h.times[1]) < sharingQuiet
}

func (h *handOvers) recent() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.times[0]) < sharingQuiet
}
