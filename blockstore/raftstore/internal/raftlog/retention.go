package raftlog

import (
	"sync"
	"sync/atomic"
	"time"
)

// Budget holds the sizes in bytes up to which the log may grow for each purpose. The node updates them as free space
// changes.
type Budget struct {
	Followers atomic.Int64 // for followers that are behind
	Hold      atomic.Int64 // while another replica copies or compares, and while apply is held
	Copy      atomic.Int64 // while this replica copies
}

// HoldFor is how long compaction is deferred after the last sign of a replica that copies from this one.
const HoldFor = 2 * time.Minute

// DeleteHold defers compaction for as long as it is renewed.
type DeleteHold struct {
	store *Store

	mu      sync.Mutex
	release func() // nil: not held
	expiry  *time.Timer
}

// Renew defers compaction for HoldFor from now.
func (h *DeleteHold) Renew() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.release == nil {
		h.release = h.store.HoldDeletes()
		h.expiry = time.AfterFunc(HoldFor, h.Release)
		return
	}
	h.expiry.Reset(HoldFor)
}

// Release ends the hold, if there is one.
func (h *DeleteHold) Release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.release != nil {
		h.expiry.Stop()
		h.release()
		h.release = nil
	}
}

// Active reports whether compaction is deferred.
func (h *DeleteHold) Active() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.release != nil
}
