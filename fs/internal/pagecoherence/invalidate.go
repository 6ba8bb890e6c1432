package pagecoherence

import (
	"time"

	"dfs/internal/base/chans"
)

// LockedWait bounds an invalidation on behalf of a request that may itself have one of the pages locked. Such a page is
// not up to date, so it can stay.
const LockedWait = 20 * time.Millisecond

// Invalidation is closed when an invalidation in the background has ended. It is nil if there is none.
type Invalidation <-chan struct{}

// Await waits for the invalidation, but at most for LockedWait.
func (i Invalidation) Await() {
	if i == nil {
		return
	}
	select {
	case <-i:
	case <-time.After(LockedWait):
	}
}

// InvalidatePages removes the pages of r from the kernel, which first writes the dirty ones back. If limit is not 0, the
// call waits at most that long for each part of r, and the invalidation continues in the background.
//
// The kernel waits for each locked page (invalidate_inode_pages2_range). The request that has a page locked may wait for
// a stronger lock than the one being revoked, which would deadlock. Those pages are skipped. None of them is up to date:
//
//   - A READ keeps its pages locked and not up to date until the reply.
//   - A buffered WRITE waits only while the lock is Shared or not held. The file is open for writing, so it has no
//     up-to-date pages then (see the package's contract).
//
// If a request begins to wait during an invalidation of its pages, that invalidation is abandoned and the rest is retried.
func (f *File) InvalidatePages(r Span, limit time.Duration) {
	for done := false; !done; {
		done = true
		parts, _ := f.gate.unlocked(r)
		for _, part := range parts {
			done = f.invalidatePart(part, limit) && done
		}
	}
}

// invalidatePart returns false if a request with locked pages in r began to wait before the invalidation ended.
func (f *File) invalidatePart(r Span, limit time.Duration) bool {
	var timeout <-chan time.Time
	if limit > 0 {
		t := time.NewTimer(limit)
		defer t.Stop()
		timeout = t.C
	}
	done := f.startInvalidation(r)
	for {
		parts, blocked := f.gate.unlocked(r)
		if len(parts) != 1 || parts[0] != r {
			return chans.Closed(done)
		}
		select {
		case <-done:
			return true
		case <-timeout:
			return true
		case <-blocked:
		}
	}
}

// startInvalidation invalidates r on a goroutine, which ends after the replies to all requests on those pages.
func (f *File) startInvalidation(r Span) Invalidation {
	done := make(chan struct{})
	length := r.To - r.From
	if r.To == WholeFile.To {
		length = 0 // to the end
	}
	go func() {
		defer close(done)
		f.kernel.Invalidator.DropData(f.ino, r.From, length)
	}()
	return done
}
