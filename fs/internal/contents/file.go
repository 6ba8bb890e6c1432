// Package contents reads and changes the bytes of files. No other part of a file server knows where those bytes are
// stored: in the inode while the file is small, and otherwise in block offset/4096 of the inode's vdisk, or in the pool
// if the file's map says so. A block is present if either has it.
//
// # Contract
//
// The package takes no inode lock and commits nothing. The caller holds the inode's cluster lock and local lock: shared
// to read a File, exclusive for an Edit. An Edit changes only the operation's copy of the inode and its Changes.
// Readers see the result after Changes.Apply, so a failed operation leaves no trace.
//
// Directories and extended attributes share the vdisk, and reach their blocks through Changes.Metadata.
package contents

import (
	"context"
	"sync/atomic"

	"dfs/fs/fsimage"
	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/wal"
)

const blockSize = layout.BlockSize

// Session is all that a File needs of its session, besides the block cache. The first three methods are those of
// package blockstore. They read a replica that is current for the holder of ino's lock, and wait for a bounded time.
// contentsSource in package fs implements it.
type Session interface {
	ReadInto(ctx context.Context, ino uint64, spans []wal.Span, blocks [][]byte) error
	Presence(ctx context.Context, ino uint64, span wal.Span) ([]byte, error)
	SkipAbsent(ctx context.Context, ino uint64, from wal.Addr) (uint64, error)
	// ReadSlots is pool.Reader.Get.
	ReadSlots(ctx context.Context, reads []slot.Data, pattern pool.Pattern) error
	// Flush returns when gen is durable. The caller holds the lock of ino.
	Flush(ctx context.Context, ino uint64, gen wal.Gen) error
	// Bound limits a wait for the cluster. Waited converts the error of such a wait into the operation's error.
	Bound(ctx context.Context) (context.Context, context.CancelFunc)
	Waited(ctx context.Context, err error, what string) error
	// FailCheck ends the session, whose memory is not to be trusted, and returns the operation's error.
	FailCheck(finding error) error
}

// File is the contents of one inode in one session. The caller keeps it until the inode's last change is durable.
type File struct {
	ss    Session
	cache *blockcache.Cache
	ino   uint64
	pres  presence
	// zeroGen is the generation of the last record with Zeros; such blocks are not in the cache.
	zeroGen atomic.Uint64
	mapped  atomic.Bool // the committed inode has map pages
	moves   moves
}

// Init prepares a zero File.
func (f *File) Init(ss Session, cache *blockcache.Cache, ino uint64) {
	f.ss, f.cache, f.ino, f.pres.absentFrom = ss, cache, ino, unknownFrom
}

// Loaded notes an inode that was read from the store. It precedes every use of the data.
func (f *File) Loaded(in *layout.Inode) {
	f.mapped.Store(in.MapPages > 0)
	if DataBlocks(in) == 0 {
		f.pres.reset(0)
	}
}

// Committed notes a change of the inode, after Changes.Apply. old is nil for a new inode.
func (f *File) Committed(old, in *layout.Inode) {
	f.mapped.Store(in.MapPages > 0)
	if old == nil || inline(in) && !inline(old) {
		f.pres.reset(0) // or the store would be asked about block 0 when the data moves there
	}
}

// Reset forgets which blocks are present, after the inode was freed or salvaged.
func (f *File) Reset() {
	f.pres.reset(unknownFrom)
	f.moves.invalidate(0, layout.DataBlocksMax)
}

// Invalidate forgets everything, before the inode's lock is released.
func (f *File) Invalidate() {
	f.Reset()
	f.cache.Drop(f.ino, 0, ^uint64(0))
}

func (f *File) span(first, end uint64) wal.Span {
	return wal.Span{VDisk: f.ino, Block: first, Count: end - first}
}

// DataBlocks is how many of an inode's blocks hold file data, in the store or in the pool.
func DataBlocks(in *layout.Inode) uint64 { return fsimage.DataBlocks(in) }

func inline(in *layout.Inode) bool { return fsimage.IsInline(in) }

// BlocksFor is the number of blocks that hold so many bytes.
func BlocksFor(bytes uint64) uint64 { return fsimage.BlocksFor(bytes) }
