package pagecoherence

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs/receipt"
	"dfs/internal/base/retry"
)

// This file keeps a late reply from undoing a newer one. The race that it closes:
//
//  1. A task calls fchmod. The reply is written, but the task waits for a CPU.
//  2. Another mount extends the file. A task here reads the new bytes.
//  3. The first task runs. fuse_do_setattr goes back to the size in its reply, and zeroes the pages from there on.
//
// So a revoke waits until such replies are applied. If a task takes longer than replyWait, the lock is released all the
// same, and the reply is overdue. Then only this mount's reads of the file wait, until the task has run.

const (
	// replyWait bounds how long a task without a CPU delays another mount.
	replyWait = time.Second
	// blockedRounds bounds how often a revoke admits requests again for a task that may be waiting for their pages.
	blockedRounds = 20
	// The receipts are polled at growing intervals between these.
	receiptPollMin, receiptPollMax = 100 * time.Microsecond, 10 * time.Millisecond
)

// awaited is a reply that the kernel may not have applied yet.
type awaited struct {
	receipt receipt.Receipt // nil if the request has not come from a kernel
	zeroes  bool            // its task goes on to zero pages, and waits for the locked ones
	unlinks bool            // its task lowers the link count
}

func (a awaited) state() receipt.State {
	state := a.receipt()
	if state == receipt.Blocked && !a.zeroes {
		return receipt.Applied
	}
	return state
}

// receiptList has a file's awaited replies. Each addition removes the applied ones, so the waiting tasks bound its length.
type receiptList struct {
	mu        sync.Mutex
	list      []awaited
	overdue   chan struct{} // closed and removed when the overdue replies are applied
	mayUnlink atomic.Bool   // list may have a reply with unlinks
}

func (l *receiptList) add(a awaited) {
	if a.receipt == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pollLocked()
	l.list = append(l.list, a)
	if a.unlinks {
		l.mayUnlink.Store(true)
	}
}

// poll returns the state of the reply that has come least far.
func (l *receiptList) poll() receipt.State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pollLocked()
}

func (l *receiptList) pollLocked() receipt.State {
	least := receipt.Applied
	l.list = slices.DeleteFunc(l.list, func(a awaited) bool {
		state := a.state()
		least = min(least, state)
		return state == receipt.Applied
	})
	l.mayUnlink.Store(slices.ContainsFunc(l.list, func(a awaited) bool { return a.unlinks }))
	return least
}

// await polls until no reply is pending, or until isOver.
func (l *receiptList) await(isOver func() bool) receipt.State {
	backoff := retry.Backoff{Min: receiptPollMin, Max: receiptPollMax}
	for {
		if state := l.poll(); state != receipt.Pending || isOver() {
			return state
		}
		time.Sleep(backoff.Next())
	}
}

// drainReplies waits behind the closed gate until the kernel has applied the awaited replies, or until deadline. A task
// that zeroes pages waits for their READs, so the gate opens for a moment while such a task is blocked.
func (f *File) drainReplies(deadline time.Time) {
	isOver := func() bool { return time.Now().After(deadline) }
	for range blockedRounds {
		if f.receipts.await(isOver) != receipt.Blocked {
			return
		}
		f.gate.openAll()
		time.Sleep(time.Millisecond)
		f.gate.closeAndDrain()
	}
}

// markOverdue makes Overdue report the replies that are not applied yet.
func (f *File) markOverdue() {
	l := &f.receipts
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pollLocked() == receipt.Applied {
		return
	}
	late, earlier, applied := &receiptList{list: l.list}, l.overdue, make(chan struct{})
	l.list = nil // later revokes do not wait for these again
	l.overdue = applied
	go func() {
		state := late.await(func() bool { return false })
		if earlier != nil {
			<-earlier
		}
		f.size.mayHaveFallen()
		l.endOverdue(applied)
		if state == receipt.Blocked {
			f.invalidateAfter(late)
		}
	}()
}

func (l *receiptList) endOverdue(applied chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.overdue == applied {
		l.overdue = nil
	}
	close(applied)
}

// invalidateAfter removes the zeros of a blocked task. The READ that blocks it cannot wait for it, and gets newer bytes.
func (f *File) invalidateAfter(late *receiptList) {
	for late.poll() != receipt.Applied {
		time.Sleep(receiptPollMax)
	}
	f.InvalidatePages(WholeFile, 0)
}

// Overdue returns nil, or a channel that is closed when the kernel has applied the replies from before the last revoke. A
// request that fills pages or brings the size must wait for that, without the file's lock.
func (f *File) Overdue() <-chan struct{} {
	f.receipts.mu.Lock()
	defer f.receipts.mu.Unlock()
	return f.receipts.overdue
}

// BeforeUnlink notes that a request is about to remove one of the file's names, but not the last one. The kernel would
// count that removal twice:
//
//  1. The reply to the UNLINK is written, but its task waits for a CPU.
//  2. A stat gets the new link count, and the kernel stores it.
//  3. The first task runs. fuse_entry_unlinked lowers the count, perhaps to 0, and then link(2) fails with ENOENT.
//
// So the kernel is made to discard the attributes in step 2. The stat still returns them.
func (f *File) BeforeUnlink(ctx context.Context) {
	f.receipts.add(awaited{receipt: receipt.Of(ctx), unlinks: true})
}

func (f *File) discardDuringUnlink() {
	l := &f.receipts
	if !l.mayUnlink.Load() {
		return
	}
	l.poll()
	if l.mayUnlink.Load() {
		f.kernel.DiscardReplies(f.ino)
	}
}
