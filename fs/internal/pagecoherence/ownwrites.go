package pagecoherence

import (
	"sync"
	"time"
)

// This file keeps a large file's pages cached across this mount's own writes. Without it:
//
//  1. A buffered write updates the cached page, and marks the kernel's size and times as outdated.
//  2. The next read sends a GETATTR, whose reply has a new mtime.
//  3. fuse_change_attributes removes all pages of the file (FUSE_AUTO_INVAL_DATA).
//
// That flag cannot be turned off: it is what stops the reads of a frozen mount when its lease ends. So the file server
// invalidates the attributes just before the reply, and the kernel discards the reply in step 3. stat(2) still returns the
// reply's values. Other calls continue with the kernel's size, mode and owner, so those must be known to be right.
//
// Each read then costs a GETATTR. Once these have cost about as much as a refill since the last write, a reply is let through.

const (
	// keptSizeMin is the size in bytes below which a refill is cheaper than the additional requests.
	keptSizeMin = 1 << 20
	// bytesPerDiscard is how many bytes a refill brings in the time of one GETATTR.
	bytesPerDiscard = 64 << 10
	// doubtAfterLoss is how long InvalidateAll may make the kernel discard replies.
	doubtAfterLoss = time.Minute
)

// Permissions are the attributes that the kernel checks access with.
type Permissions struct{ Mode, UID, GID uint32 }

// ownWrites tracks the attributes of a file that only this mount changes.
type ownWrites struct {
	mu          sync.Mutex
	known       bool // the kernel has these permissions, and the file's size
	permissions Permissions
	size        uint64 // as last seen, or as extended by a buffered write
	discards    uint64 // replies that may still be discarded
}

// FirstWriter notes the attributes when a file without a writable descriptor gets one. The caller holds the file's lock.
// The kernel has just checked the permissions, and no write can have made it discard the reply that brought them.
func (f *File) FirstWriter(p Permissions, size uint64) {
	if f.Revoking() || f.AttrStamp().uncached > 0 || f.kernel.void.recent(doubtAfterLoss) {
		return
	}
	o := &f.ownWrites
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.known {
		o.known, o.permissions = true, p
	}
	o.size = size
}

// Replying notes the attributes of a reply, before CacheAttrs. A reply that tells the kernel more than new times is never
// discarded.
func (f *File) Replying(p Permissions, size uint64) {
	o := &f.ownWrites
	o.mu.Lock()
	defer o.mu.Unlock()
	o.known = o.known && p == o.permissions
	if !o.known || size != o.size {
		o.discards = 0
	}
	o.size = size
}

// discardsReply makes the kernel discard the attributes of the replies in flight, if that keeps pages worth keeping.
func (f *File) discardsReply() bool {
	return f.ownWrites.takeDiscard() && f.kernel.DiscardReplies(f.ino)
}

func (o *ownWrites) takeDiscard() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.discards == 0 {
		return false
	}
	o.discards--
	return true
}

// written notes a buffered write that ends at the byte offset end.
func (o *ownWrites) written(end uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.size = max(o.size, end); o.known && o.size >= keptSizeMin {
		o.discards = o.size / bytesPerDiscard
	}
}

// revoked notes a revoke, after which the pages are not worth keeping. If lost, other mounts may change the file.
func (o *ownWrites) revoked(lost bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.known, o.discards = o.known && !lost, 0
}
