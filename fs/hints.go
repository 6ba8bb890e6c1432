package fs

import (
	"sync/atomic"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/pool/filemap"
	"dfs/lockserver"
)

// hintedReadMax is the longest read that is remembered, in blocks. Longer reads have read-ahead.
const hintedReadMax = 8

// guessedBuckets holds a few hundred names, and fits into TCP's first window.
const guessedBuckets = 4

const firstMapPage = filemap.Base

// handOverHints records how a file was used here, and survives the revoke of its lock. When the lock returns, the
// hints save round trips. A wrong hint costs time and never correctness.
type handOverHints struct {
	inBlocks atomic.Bool   // when the inode was last read, its data was in blocks and not inline
	tail     atomic.Uint64 // the offset at which the last write ended
	lastRead atomic.Uint64 // the first block << 8 | the number of blocks
	metadata atomic.Uint64 // see likelyMetadata, in the form of lastRead; 0: unknown

	wrote        atomic.Bool   // the inode has changed during this hold of the lock
	wroteBefore  atomic.Bool   // it changed during the previous hold
	changes      atomic.Uint32 // the number of changes since the last revoke
	singleChange atomic.Bool   // the last revoke that followed changes came after exactly one
}

func (h *handOverHints) noteChange() {
	h.wrote.Store(true)
	h.changes.Add(1)
}

func (h *handOverHints) noteRead(first, count uint64) {
	if count > hintedReadMax || first >= 1<<56 {
		first, count = 0, 0
	}
	h.lastRead.Store(first<<8 | count)
}

func (h *handOverHints) noteRevoke(to lockserver.Mode) {
	if to == lockserver.None {
		h.wroteBefore.Store(h.wrote.Swap(false))
	}
	if c := h.changes.Swap(0); c > 0 {
		h.singleChange.Store(c == 1)
	}
}

// likelyRead is the run of blocks that was read last. A reader that polls will read it again.
func (h *handOverHints) likelyRead() (first, count uint64) {
	last := h.lastRead.Load()
	return last >> 8, last & 0xff
}

// likelyMetadata is the run of blocks that leads from the inode to its contents: the buckets of a small directory, or the
// first page of a file's map.
func (h *handOverHints) likelyMetadata() (first, count uint64) {
	run := h.metadata.Load()
	return run >> 8, run & 0xff
}

// guessMetadata sets likelyMetadata for an inode that has not been here yet. Blocks that do not exist cost a few bytes.
func (h *handOverHints) guessMetadata(mode uint32) {
	switch mode & typeMask {
	case syscall.S_IFDIR:
		h.metadata.CompareAndSwap(0, guessedBuckets)
	case syscall.S_IFREG:
		h.metadata.CompareAndSwap(0, firstMapPage<<8|1)
	}
}

// noteMetadata sets likelyMetadata from the inode that is leaving.
func (h *handOverHints) noteMetadata(in *layout.Inode) {
	const none = 1 << 8
	switch {
	case in.IsRegular():
		h.guessMetadata(in.Mode)
	case in.IsDir() && in.Dir.Buckets < smallDirBuckets:
		h.metadata.Store(in.Dir.Buckets + 1) // it may grow elsewhere
	default:
		h.metadata.Store(none)
	}
}

// likelyWrite reports whether a change will probably follow a read, so that the lock should be taken Exclusive.
func (h *handOverHints) likelyWrite() bool { return h.wroteBefore.Load() }

// likelyRevoke reports whether another mount will probably ask for the lock after the change that was just made.
func (h *handOverHints) likelyRevoke() bool { return h.singleChange.Load() && h.changes.Load() == 1 }
