package pagecoherence

import "sync"

// This file keeps the kernel's copy of the attributes right although the kernel discards replies. The race:
//
//  1. Another mount changes the file. A task here calls read(2), lseek(2) or access(2), and the kernel sends a GETATTR.
//  2. An invalidation, or the end of a local write, raises the inode's attr_version in the kernel.
//  3. The reply arrives. fuse_change_attributes discards it, and the call continues with the size and mode from before 1.
//
// No notification sets attributes, and the kernel never repeats the request. But one notification raises the size, and
// that one cannot be discarded. So a file that grew is always right (size.go). For the other attributes, revokes avoid
// step 2: the attributes stay uncached, and need no invalidation, until the kernel has accepted a reply (CacheAttrs).

// uncachedReplies is the number of consecutive GETATTR replies without a timeout after a revoke. The first request may
// date from before the revoke's invalidation. The second one is later, so the kernel accepts its reply.
const uncachedReplies = 2

// doubtfulReplies is the number of GETATTR replies after a change of permissions during which the kernel may still have
// the old ones. It exceeds uncachedReplies, because each further revoke can make the kernel discard a reply.
const doubtfulReplies = 8

// attrState tracks how far the kernel's attributes of a file may be out of date.
type attrState struct {
	mu    sync.Mutex
	stamp AttrStamp

	permissions Permissions // the newest that the kernel was sent; zero until the kernel opens the file
	doubtful    int         // replies left of doubtfulReplies
}

// AttrStamp changes with each revoke, and with each reply that counts toward uncachedReplies.
type AttrStamp struct {
	revokes  uint64
	uncached int // replies that must still go without a timeout
}

// AttrStamp returns the stamp that a GETATTR takes before it waits for the lock.
func (f *File) AttrStamp() AttrStamp {
	a := &f.attrState
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stamp
}

// CacheAttrs reports whether a reply may give the kernel a timeout for the attributes. The caller holds a pin.
func (f *File) CacheAttrs() bool {
	if f.Revoking() || f.AttrStamp().uncached > 0 || f.discardsReply() {
		return false
	}
	f.attrs.Store(true)
	return true
}

// NeedsReply reports whether the kernel may lack the file's permissions, so that no raise may make it discard the reply
// to a GETATTR. A stat needs the raise, because a sendfile(2) may follow. But its GETATTR looks like that of a
// permission check.
func (f *File) NeedsReply() bool {
	a := &f.attrState
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.permissions == Permissions{} || a.doubtful > 0
}

// AttrsReplied notes a GETATTR reply, under the file's lock. Parallel requests count once: after the first reply, a
// request counts only if it began later.
func (f *File) AttrsReplied(began AttrStamp, size uint64) {
	if f.receipts.mayUnlink.Load() {
		return // the kernel discards this reply
	}
	a := &f.attrState
	a.mu.Lock()
	a.doubtful = max(0, a.doubtful-1)
	if a.stamp.uncached == uncachedReplies || a.stamp.uncached > 0 && began == a.stamp {
		a.stamp.uncached--
	}
	isAccepted := a.stamp.uncached == 0
	a.mu.Unlock()
	if isAccepted {
		f.size.accepted(size, func() bool { return f.kernel.IsOpen(f.ino) })
	}
}

// Opened notes the attributes that the kernel has just checked for an open.
func (f *File) Opened(p Permissions, size uint64) {
	f.size.assume(size)
	a := &f.attrState
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.permissions == (Permissions{}) {
		a.permissions = p
	}
}

// NotePermissions notes the permissions in a reply.
func (f *File) NotePermissions(p Permissions) {
	a := &f.attrState
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.permissions != p && a.permissions != (Permissions{}) {
		a.permissions, a.doubtful = p, doubtfulReplies
	}
}

// ChangedPermissions notes a change by this mount. It raises no doubt, because the kernel never discards that reply.
func (f *File) ChangedPermissions(from, to Permissions) {
	a := &f.attrState
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.permissions == from {
		a.permissions = to
	}
}

// revoked notes that other mounts may change the file from now on.
func (a *attrState) revoked() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stamp = AttrStamp{a.stamp.revokes + 1, uncachedReplies}
}

// reset is for a file that the kernel has never seen.
func (a *attrState) reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stamp.uncached = 0
}
