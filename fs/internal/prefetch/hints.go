package prefetch

import (
	"sync/atomic"
	"syscall"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/lockserver"
	"dfs/pool/filemap"
)

const (
	// hintBlocksMax is the longest run of blocks that is remembered. Longer reads have read-ahead.
	hintBlocksMax = 8
	// guessedBuckets holds a few hundred names, and fits into TCP's first window.
	guessedBuckets = 4
)

// Hints records how an inode was found and used here. They survive the revoke of its lock.
type Hints struct {
	WriteEnd atomic.Uint64 // the offset at which the last write ended

	dir, cookie atomic.Uint64                // where it was last found
	unused      [needs]atomic.Pointer[Batch] // the batch that brought it, until its first use
	isLeftOut   atomic.Bool                  // the last batch did not get its lock

	inBlocks atomic.Bool // when it was last read, its data was in the store's blocks
	lastRead blockHint   // a reader that polls will read these again
	metadata blockHint   // what leads to the contents: a small directory's buckets, or the first page of a file's map

	brought atomic.Pointer[lockserver.Brought] // with the grant; see KeepBrought
}

// blockHint is a short run of blocks, or none: the first block << 8 | the number of blocks.
type blockHint struct{ atomic.Uint64 }

func (h *blockHint) set(first, count uint64) {
	if count > hintBlocksMax || first >= 1<<56 {
		first, count = 1, 0 // unlike 0, this is known to be none
	}
	h.Store(first<<8 | count)
}

func (h *blockHint) get() (first, count uint64) {
	run := h.Load()
	return run >> 8, run & 0xff
}

// Found notes the type of an inode that may not have been here yet. Blocks that do not exist cost a few bytes.
func (h *Hints) Found(mode uint32) {
	switch isKnown := h.metadata.Load() != 0; {
	case isKnown:
	case mode&syscall.S_IFMT == syscall.S_IFDIR:
		h.metadata.set(0, guessedBuckets)
	case mode&syscall.S_IFMT == syscall.S_IFREG:
		h.metadata.set(filemap.Base, 1)
	}
}

// Loaded notes an inode that was read from the store.
func (h *Hints) Loaded(in *layout.Inode) {
	h.brought.Store(nil)
	h.inBlocks.Store(in.IsRegular() && contents.InVDisk(in))
}

// Released notes that the lock has left. in is the inode that was cached, or nil.
func (h *Hints) Released(in *layout.Inode) {
	h.brought.Store(nil)
	switch {
	case in == nil:
	case in.IsDir():
		h.metadata.set(0, in.Dir.Buckets+1) // it may grow elsewhere
	default:
		h.Found(in.Mode)
	}
}
