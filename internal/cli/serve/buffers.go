package serve

import (
	"sync"

	"golang.org/x/sync/semaphore"
)

const (
	pieceBytes = 1 << 20 // the most that one request to a node carries
	piecesMax  = 24

	// Parallel is the number of large reads that one transfer may have in flight.
	Parallel = 4
)

// Buffers is the memory of all Readers and Writers of a share. A transfer that gets no buffer goes on unbuffered, so
// stalled clients block nobody.
type Buffers struct {
	free *semaphore.Weighted
	pool sync.Pool
}

// NewBuffers allocates nothing yet.
func NewBuffers() *Buffers {
	return &Buffers{free: semaphore.NewWeighted(piecesMax), pool: sync.Pool{New: func() any { return new([pieceBytes]byte) }}}
}

// take returns an empty buffer, or nil.
func (b *Buffers) take() []byte {
	if !b.free.TryAcquire(1) {
		return nil
	}
	return b.pool.Get().(*[pieceBytes]byte)[:0]
}

func (b *Buffers) release(data []byte) {
	b.pool.Put((*[pieceBytes]byte)(data[:pieceBytes]))
	b.free.Release(1)
}
