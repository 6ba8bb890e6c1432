package fs

import (
	"sync/atomic"
	"time"

	"dfs/lockserver"
)

// handOverHints records how a file was changed here, and survives the revoke of its lock. When the lock returns, the
// hints save round trips. A wrong hint costs time and never correctness.
type handOverHints struct {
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
