package fs

import (
	"sync/atomic"
	"syscall"
	"time"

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

	lostAt      atomic.Int64  // when the lock was last revoked to None, in Unix nanoseconds
	wrote       atomic.Bool   // the inode has changed during this hold of the lock
	isLeaving   atomic.Bool   // a revoke to None admits no more pins
	wroteBefore atomic.Bool   // it changed during the previous hold
	changes     atomic.Uint32 // the number of changes since the last revoke
	lastChanges atomic.Uint32 // their number at the last revoke that followed any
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
		h.isLeaving.Store(false)
		h.lostAt.Store(time.Now().UnixNano())
	}
	if c := h.changes.Swap(0); c > 0 {
		h.lastChanges.Store(c)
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

// likelyWriteNext is likelyWrite for the next hold, while a revoke is ending this one.
func (h *handOverHints) likelyWriteNext() bool { return h.isLeaving.Load() && h.wrote.Load() }

// isContested reports whether this mount and another one take turns at changing the inode.
func (h *handOverHints) isContested() bool {
	return h.likelyWrite() && time.Since(time.Unix(0, h.lostAt.Load())).Abs() < contestedFor
}

// likelyChanges is the number of changes to expect during this hold of the lock.
func (h *handOverHints) likelyChanges() uint32 {
	if !h.likelyWrite() {
		return h.changes.Load()
	}
	return max(h.changes.Load(), h.lastChanges.Load())
}

// likelyRevoke reports whether another mount will probably ask for the lock after the change that was just made.
func (h *handOverHints) likelyRevoke() bool {
	return h.lastChanges.Load() == 1 && h.changes.Load() == 1
}
