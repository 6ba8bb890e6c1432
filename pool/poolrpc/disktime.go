package poolrpc

import (
	"sync"
	"time"

	"dfs/internal/base/fields"
)

const (
	// The estimate follows longer times within risePuts, and shorter ones only within fallPuts. So it stays near the
	// stalls that recur, which a writer's queue must outlast.
	risePuts, fallPuts = 8, 128
	// diskTimeMax bounds a sample, so that one spin-up does not count for long.
	diskTimeMax = 200 * time.Millisecond
)

// diskTime estimates how long the Puts of one writer wait for the disks. A copy's sample is the time of the Put's slowest
// write, plus that of its sync. The nodes measure it, because the writer cannot tell a slow disk from its own queue.
type diskTime struct {
	mu       sync.Mutex
	estimate time.Duration
}

func (d *diskTime) note(sample time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if change := min(sample, diskTimeMax) - d.estimate; change > 0 {
		d.estimate += change / risePuts
	} else {
		d.estimate += change / fallPuts
	}
}

func (d *diskTime) get() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.estimate
}

// encodeDone returns the reply to a Put, with the longest sample of this copy and the later ones.
func encodeDone(sample time.Duration) []byte {
	return frame{frameDone, fields.Append(nil, uint64(min(sample, patienceMax).Milliseconds()))}.encode()
}

// diskTime decodes a done frame.
func (f frame) diskTime() time.Duration {
	r := &fields.Reader{Rest: f.body}
	return time.Duration(r.UpTo(uint64(patienceMax.Milliseconds()))) * time.Millisecond
}
