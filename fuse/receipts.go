package fuse

import (
	"sync"
	"sync/atomic"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"dfs/fs/receipt"
	"dfs/fuse/internal/procfs"
)

// This file issues the receipts with which the file server learns that the kernel has applied a reply.

// latestMax bounds the tasks whose next request is waited for. The receipts of other tasks rely on /proc alone.
const latestMax = 1024

// taskReceipt watches the task of one request.
type taskReceipt struct {
	unique    uint64
	isWritten atomic.Bool
	isApplied atomic.Bool

	mu     sync.Mutex
	wakeup procfs.Wakeup
}

// State is a receipt.Receipt. A task that /proc does not show counts as having applied a reply that is written.
func (t *taskReceipt) State() receipt.State {
	if t.isApplied.Load() {
		return receipt.Applied
	}
	if !t.isWritten.Load() {
		return receipt.Pending
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch state, hasRun := t.wakeup.Poll(); {
	case !hasRun:
		return receipt.Pending
	case state == procfs.Blocked:
		return receipt.Blocked
	}
	t.isApplied.Store(true)
	return receipt.Applied
}

// receiptTable has the receipts that the request loop must still update. Its zero value is ready for use.
type receiptTable struct {
	mu        sync.Mutex
	unwritten map[uint64]*taskReceipt // by the kernel's number of the request
	latest    map[uint32]*taskReceipt // by task
}

// issue returns the receipt of a request that is being served.
func (t *receiptTable) issue(pid uint32, unique uint64) *taskReceipt {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.unwritten[unique]; r != nil {
		return r
	}
	if t.unwritten == nil {
		t.unwritten = map[uint64]*taskReceipt{}
		t.latest = map[uint32]*taskReceipt{}
	}
	if len(t.latest) >= latestMax {
		clear(t.latest)
	}
	r := &taskReceipt{unique: unique, wakeup: procfs.Wakeup{Task: procfs.Task{PID: pid}}}
	t.unwritten[unique] = r
	if isInOurNamespace := pid != 0; isInOurNamespace {
		t.latest[pid] = r
	}
	return r
}

// requested notes a new request, which proves that its task has applied the reply to the one before.
func (t *receiptTable) requested(h *gofuse.InHeader) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.latest[h.Pid]; r != nil && r.unique < h.Unique {
		r.isApplied.Store(true)
		delete(t.latest, h.Pid)
	}
}

// replied notes that the reply to a request is written, or never will be.
func (t *receiptTable) replied(unique uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.unwritten[unique]; r != nil {
		r.isWritten.Store(true)
		delete(t.unwritten, unique)
	}
}
