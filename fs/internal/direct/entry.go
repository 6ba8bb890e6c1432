package direct

import (
	"slices"
	"sync"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

// Operation is a record's part, with what Rewrite must know of it.
type Operation struct {
	wal.Op
	Write
	Files []File // every regular file whose inode changes
	// Sent is called in log order, under the queue's mutex, with the log's generation and the operation as it was
	// committed. pooled says that the write went to the pool.
	Sent func(gen wal.Gen, op *wal.Op, pooled bool)
}

// Write describes a write of a stream to one piece of the operation's first File. It is zero for other operations.
// If the write frees a map page, it must reserve space as if it did not.
type Write struct {
	Streams   bool
	EndsPiece bool
	Pointer   filemap.Pointer // the piece's, before the write
}

// File is what an operation does to one file.
type File struct {
	contents.Effect
	Old, New layout.Inode
	Whole    bool // the operation creates or frees the inode
	amended  bool // the record lacks a change of Old or New
}

type entry struct {
	Operation
	gen    wal.Gen
	bytes  int64
	buffer *[]byte
	hold   *hold
	pooled bool
	sent   chan struct{} // nil unless somebody waits
}

const (
	// An entry counts for entryBytes beyond its record, and for blockBytes for each block that it allocates or frees.
	entryBytes, blockBytes = 1024, 16
	bufferStep             = 8 << 10
)

// buffers has a pool for each multiple of bufferStep.
var buffers [wal.RecordBytesMax/bufferStep + 2]sync.Pool

func newEntry(op Operation) *entry {
	size := op.Bytes()
	e := &entry{Operation: op, bytes: int64(size) + entryBytes + blockBytes*max(op.AllocDelta, -op.AllocDelta)}
	e.Trims, e.Zeros, e.Ranges = slices.Clone(op.Trims), slices.Clone(op.Zeros), slices.Clone(op.Ranges)
	if class := size/bufferStep + 1; class > 1 {
		e.buffer, _ = buffers[class].Get().(*[]byte)
		size = class * bufferStep
	}
	if e.buffer == nil {
		e.buffer = new(make([]byte, size))
	}
	free := *e.buffer
	for i, r := range e.Ranges {
		n := copy(free, r.Data)
		e.Ranges[i].Data, free = free[:n], free[n:]
	}
	return e
}

func (e *entry) held() bool { return e.hold != nil && e.hold.state != ended && !e.pooled }

// file returns nil if the operation leaves the inode alone.
func (e *entry) file(ino uint64) *File {
	for i := range e.Files {
		if e.Files[i].New.Ino == ino {
			return &e.Files[i]
		}
	}
	return nil
}

// writes reports whether the operation is a write of a stream to f.
func (e *entry) writes(f *File) bool { return e.Streams && f == &e.Files[0] }

// pointerAfter returns the pointer that a write leaves, unless it is pooled.
func (e *entry) pointerAfter() filemap.Pointer { return e.Pointer.Without(e.Files[0].Changed) }

// setPointer makes a write store its piece's pointer.
func (e *entry) setPointer(p filemap.Pointer) {
	var page [slot.BlockSize]byte
	owner := slot.Owner{Ino: e.Files[0].New.Ino, Piece: e.Files[0].First}
	filemap.Set(page[:], owner, p)
	addr, off := layout.DataAddr(owner.Ino, filemap.Block(owner.Piece)), owner.Piece%filemap.PerPage*filemap.PointerBytes
	e.replace(addr, wal.Range{Addr: addr, Off: uint32(off), Data: slices.Clone(page[off:][:filemap.PointerBytes])})
}

// replace replaces the record's changes of one block.
func (e *entry) replace(addr wal.Addr, ranges ...wal.Range) {
	e.Ranges = append(slices.DeleteFunc(e.Ranges, func(r wal.Range) bool { return r.Addr == addr }), ranges...)
}

// finish brings the record's changes of inodes up to date.
func (e *entry) finish() {
	for i := range e.Files {
		if f := &e.Files[i]; f.amended {
			addr := layout.InodeAddr(f.New.Ino)
			e.replace(addr, layout.DiffRanges(addr, f.Old.Encode(), f.New.Encode())...)
		}
	}
}

func (e *entry) close() {
	if class := len(*e.buffer) / bufferStep; class > 1 {
		buffers[class].Put(e.buffer)
	}
	if e.sent != nil {
		close(e.sent)
	}
}
