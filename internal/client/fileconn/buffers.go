package fileconn

import "sync"

const (
	// BuffersMax is the number of chunks in one Buffers.
	BuffersMax = 24
	// buffersReserved of them never deepen a stream's queue, so that fast streams leave some to other transfers.
	buffersReserved = 8
)

// Buffers is a bounded supply of buffers of ChunkBytes. The zero value is ready, and safe for concurrent use.
type Buffers struct {
	mu    sync.Mutex
	taken int
	free  sync.Pool
}

// Take returns an empty buffer, or nil if all are in use.
func (b *Buffers) Take() []byte { return b.takeLeaving(0) }

func (b *Buffers) takeLeaving(reserve int) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.taken+reserve >= BuffersMax {
		return nil
	}
	b.taken++
	if buffer, ok := b.free.Get().(*[ChunkBytes]byte); ok {
		return buffer[:0]
	}
	return make([]byte, 0, ChunkBytes)
}

// Release returns a buffer for reuse.
func (b *Buffers) Release(buffer []byte) {
	b.free.Put((*[ChunkBytes]byte)(buffer[:ChunkBytes]))
	b.abandon()
}

// abandon leaves one taken buffer to the garbage collector.
func (b *Buffers) abandon() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.taken--
}
