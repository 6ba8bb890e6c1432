package direct

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs/internal/contents"
	"dfs/fs/internal/mover"
	"dfs/fs/internal/stock"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/wal"
)

// Operation is a record's part, with what Rewrite must know of it.
type Operation struct {
	wal.Op
	Write
	Files []File      // every regular file whose inode changes
	Taken stock.Taken // the queue settles it when the operation reaches the log

	fromCommit bool // it has no Taken
}

// Write describes a write of a stream to one piece of the operation's first File. It is zero for other operations.
// If the write frees a map page, it must reserve space as if it did not, because Rewrite may keep the page.
type Write struct {
	Streams bool
	Movable mover.Write     // the operation's part of the write
	Pointer filemap.Pointer // the piece's, before the write
	NextBy  time.Time       // see Run.NextWriteBy
}

// File is what an operation does to one file.
type File struct {
	contents.Effect
	Old, New layout.Inode
	Whole    bool // the operation creates or frees the inode
	amended  bool // Rewrite has changed Old or New, and the record does not show that yet
}

// entry is an operation in the queue.
type entry struct {
	Operation
	gen     wal.Gen
	bytes   int64         // what it counts for against the limit; Rewrite does not change that
	owners  []uint64      // of the blocks that it changed when it was added
	buffer  *buffer       // has the data of the record's ranges
	pending *pendingPiece // nil unless it is a write that has waited for the pool
	pooled  bool          // Rewrite has made the write point to a slot
	gone    chan struct{} // closed when it has left the queue; nil unless somebody waits
}

// An entry counts for entryBytes beyond its record, and for blockBytes for each block that it allocates or frees.
const entryBytes, blockBytes = 1024, 16

// newEntry copies the operation, whose memory the caller reuses.
func newEntry(op Operation) *entry {
	recordBytes := op.Bytes()
	blocks := max(op.AllocDelta, -op.AllocDelta)
	e := &entry{Operation: op, bytes: int64(recordBytes) + entryBytes + blockBytes*blocks, buffer: takeBuffer(recordBytes)}
	e.Trims = slices.Clone(op.Trims)
	e.Zeros = slices.Clone(op.Zeros)
	e.Ranges = slices.Clone(op.Ranges)
	e.noteOwners()
	free := e.buffer.bytes
	for i, r := range e.Ranges {
		n := copy(free, r.Data)
		e.Ranges[i].Data = free[:n]
		free = free[n:]
	}
	if e.Streams {
		// A write that moves inline data to block 0 may change a second piece. It is an ordinary operation.
		changed := e.Files[0].Pieces
		e.Streams = changed.End == changed.First+1
	}
	return e
}

// delayed reports whether the entry must stay in the queue.
func (e *entry) delayed() bool { return e.pending != nil && e.pending.state != ended && !e.pooled }

// file returns nil if the operation leaves the inode alone.
func (e *entry) file(ino uint64) *File {
	for i := range e.Files {
		if e.Files[i].New.Ino == ino {
			return &e.Files[i]
		}
	}
	return nil
}

// streamsTo reports whether the operation is a write of a stream to f, which is one of its files.
func (e *entry) streamsTo(f *File) bool { return e.Streams && f == &e.Files[0] }

// pointerAfter returns the pointer that a write of a stream leaves, unless it is pooled.
func (e *entry) pointerAfter() filemap.Pointer { return e.Pointer.Without(e.Files[0].Changed) }

// whenGone returns a channel that release closes.
func (e *entry) whenGone() <-chan struct{} {
	if e.gone == nil {
		e.gone = make(chan struct{})
	}
	return e.gone
}

// release ends an entry that has left the queue.
func (e *entry) release() {
	e.buffer.release()
	if e.gone != nil {
		close(e.gone)
	}
}

// Buffers of at least two bufferSteps are reused. buffers[n] has those of n steps.
const bufferStep = 8 << 10

var buffers [wal.RecordBytesMax/bufferStep + 2]sync.Pool

// buffer belongs to an entry and to those who have borrowed it with Lend. The last of them frees it.
type buffer struct {
	bytes []byte
	users atomic.Int32
}

func takeBuffer(size int) *buffer {
	steps := size/bufferStep + 1
	b, reused := buffers[steps].Get().(*buffer)
	if !reused {
		if steps > 1 {
			size = steps * bufferStep
		}
		b = &buffer{bytes: make([]byte, size)}
	}
	b.users.Store(1)
	return b
}

func (b *buffer) release() {
	if steps := len(b.bytes) / bufferStep; b.users.Add(-1) == 0 && steps > 1 {
		buffers[steps].Put(b)
	}
}
