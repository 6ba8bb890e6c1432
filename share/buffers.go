package share

import "dfs/internal/client/fileconn"

const (
	pieceBytes = fileconn.ChunkBytes // the most that one request to a node carries

	// Parallel is the number of large reads that one transfer may have in flight.
	Parallel = 4
)

// Buffers is the memory of all Readers and Writers of a share. A transfer that gets no buffer goes on unbuffered, so
// stalled clients block nobody.
type Buffers struct{ chunks fileconn.Buffers }

// NewBuffers allocates nothing yet.
func NewBuffers() *Buffers { return &Buffers{} }
