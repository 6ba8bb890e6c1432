package thumbnail

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// turns bounds the decoders by memory and by cores. An account has only one request in the common queue, so the
// accounts alternate, however many requests each has sent.
type turns struct {
	memory             *semaphore.Weighted
	bytesMin, bytesMax int64 // of one turn. bytesMin is one core's part of the memory

	mu    sync.Mutex
	lines map[string]*semaphore.Weighted // by account; each has one place
}

func newTurns(bytes int64, cores int) *turns {
	return &turns{memory: semaphore.NewWeighted(bytes), bytesMin: bytes / int64(cores), bytesMax: bytes,
		lines: map[string]*semaphore.Weighted{}}
}

func (t *turns) lineOf(account string) *semaphore.Weighted {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lines[account] == nil {
		t.lines[account] = semaphore.NewWeighted(1)
	}
	return t.lines[account]
}

// take waits for a core and for memory. A request for more than all memory runs alone.
func (t *turns) take(ctx context.Context, account string, bytes int64) (release func(), _ error) {
	line := t.lineOf(account)
	if err := line.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer line.Release(1)
	bytes = min(max(bytes, t.bytesMin), t.bytesMax)
	if err := t.memory.Acquire(ctx, bytes); err != nil {
		return nil, err
	}
	return func() { t.memory.Release(bytes) }, nil
}
