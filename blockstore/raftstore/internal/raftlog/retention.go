package raftlog

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/hostfile/durable"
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

// holdFile is the name of the empty file that exists during a DeleteHold.
const holdFile = "hold"

// DeleteHold defers compaction for as long as it is renewed, also across a restart. While one replica copies, a
// compaction could force the third to copy too. A block that is damaged here would then lose its last good copy.
type DeleteHold struct {
	store *Store
	mark  string // the path of the holdFile

	mu      sync.Mutex
	release func() // nil: not held
	expiry  *time.Timer
}

// open resumes the hold of the previous process.
func (h *DeleteHold) open(store *Store, mark string) {
	h.store = store
	h.mark = mark
	if _, err := os.Stat(mark); err == nil {
		h.Renew()
	}
}

// Renew defers compaction for HoldFor from now.
func (h *DeleteHold) Renew() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.release == nil {
		h.release = h.store.HoldDeletes()
		h.expiry = time.AfterFunc(HoldFor, h.Release)
		if err := h.writeMark(); err != nil {
			h.store.log.Warn("the log is kept for a copying replica only until this node stops", "err", err)
		}
		return
	}
	h.expiry.Reset(HoldFor)
}

func (h *DeleteHold) writeMark() error {
	if err := os.WriteFile(h.mark, nil, 0o600); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(h.mark))
}

// close leaves the hold to the next process.
func (h *DeleteHold) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.release != nil {
		h.expiry.Stop()
		h.release = nil
	}
}

// Release ends the hold, if there is one.
func (h *DeleteHold) Release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.release != nil {
		h.expiry.Stop()
		_ = os.Remove(h.mark) // a mark that stays only delays the next process's first compaction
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
