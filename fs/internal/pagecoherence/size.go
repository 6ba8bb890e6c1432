package pagecoherence

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/receipt"
)

// This file keeps the kernel from acting on an old size. The kernel takes the cached bytes beyond its own size for
// garbage, and zeroes them in several places, which docs/internals/coherence.md lists. For example:
//
//  1. Another mount appends. A page fault here fills the last page, but leaves the kernel's size as it was.
//  2. A task calls fchmod, and the reply has the new size.
//  3. fuse_do_setattr zeroes the page from the old size to the new one. If the page is dirty, the zeros are written back.
//
// One rule prevents that: before a reply shows the kernel anything beyond its size, a notification raises that size.
// The notification changes no page. A reply that can still change the size is awaited by the next revoke (receipts.go).

// ReplyKind says how the kernel treats the attributes in a reply.
type ReplyKind uint8

// The kinds of reply.
const (
	// Checked: the kernel discards the attributes if the inode has changed since the request, as it does after a raise.
	Checked ReplyKind = iota
	// Needed is Checked for a reply that must not be discarded, because it may bring new permissions.
	Needed
	// Watched is Checked for a request that no program has made. Its reply must not outlive the lock, because a late
	// one makes the kernel discard the newer reply to a program.
	Watched
	// Forced: the kernel applies the reply however old it is. So it does for SETATTR, LINK, CREATE and O_TRUNC.
	Forced
	// Zeroing is Forced for a request after which the kernel zeroes pages whatever the size: FALLOCATE.
	Zeroing
)

// Reply is a reply from which the kernel takes or computes the size of a file.
type Reply struct {
	Kind ReplyKind
	Size uint64 // 0 for an inode that is no regular file
	// Added is the number of bytes by which the request itself has extended the file. The kernel is right to zero them.
	Added uint64
}

// sizeState has the bounds of the size that the kernel has, or will have once it has applied all replies.
type sizeState struct {
	mu       sync.Mutex
	isKnown  bool // min is set: the kernel has been told a size
	tooLarge bool // the file has shrunk, and the kernel may not have accepted a reply since
	min, max uint64
	lastFill *fill // the bytes by which a fill has last raised the size; nil after a revoke
}

// BeforeReply applies the rule to a reply. The caller holds the file's lock, except for a LOOKUP that cannot wait for it.
func (f *File) BeforeReply(ctx context.Context, r Reply) {
	if f.kernel.Invalidator == nil {
		return
	}
	isForced := r.Kind == Forced || r.Kind == Zeroing
	if !isForced {
		f.discardDuringUnlink()
		f.size.assume(r.Size)
	}
	// Only an open file has pages that are being filled, so only its Checked replies can do harm.
	least, most := f.size.bounds()
	isExact := least == r.Size && most == r.Size
	matters := isForced || !isExact && f.kernel.IsOpen(f.ino)
	if matters && r.Kind != Needed {
		least = f.raise(r.Size - r.Added)
	}
	resizes := matters && (least != r.Size || most > r.Size)
	f.size.note(r.Size, isForced)
	if resizes || isForced || r.Kind == Watched {
		f.receipts.add(awaited{receipt: receipt.Of(ctx), zeroes: resizes || r.Kind == Zeroing})
	}
}

// BeforeFill applies the rule to a READ that fills the pages of r. The caller holds the file's lock.
func (f *File) BeforeFill(r Span, size uint64) {
	least, _ := f.size.bounds()
	if min(size, f.kernel.PageSize.Pages(r).To) <= least {
		return
	}
	f.raise(size)
	f.size.mu.Lock()
	defer f.size.mu.Unlock()
	f.size.lastFill = &fill{Span{least, size}, time.Now()}
}

// raise makes the kernel's size at least size, and returns the new lower bound.
func (f *File) raise(size uint64) uint64 {
	s := &f.size
	least, _ := s.bounds()
	if size <= least || !f.kernel.RaiseSize(f.ino, size) {
		return least
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.growLocked(size)
	return s.min
}

// Written notes a write that the kernel has sent for the offset sentFor. An append lands later if the kernel's size was
// old. The caller holds the file's lock, and awaits the result after it has released that lock.
func (f *File) Written(sentFor uint64, landed Span) Invalidation {
	s := &f.size
	s.mu.Lock()
	isOvertaken := landed.From != sentFor && s.min > sentFor
	s.growLocked(sentFor + landed.To - landed.From)
	s.mu.Unlock()
	if !isOvertaken || !f.HasPages() {
		return nil
	}
	// The size was raised after the kernel had sent the append, so a page may hold zeros where the append has landed.
	return f.distrustZeros(landed)
}

// zeroedBefore returns the pages that the kernel may have zeroed before it sent the buffered write w:
//
//  1. A READ has the last page locked, and waits for the lock. Another mount extends the file.
//  2. A task writes beyond the kernel's size. fuse_perform_write notes that size, and waits for the page.
//  3. The READ raises the size and fills the page. The task zeroes the page from the size that it has noted.
func (f *File) zeroedBefore(w *Write) Span {
	s := &f.size
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.direct || s.lastFill == nil || s.lastFill.at.Before(w.sent) || w.offset <= s.lastFill.From {
		return Span{}
	}
	return f.kernel.PageSize.Pages(s.lastFill.intersect(Span{0, w.offset}))
}

// NoteSize notes the file's size, which the kernel may take.
func (f *File) NoteSize(size uint64) { f.size.note(size, false) }

// Shrunk reports whether the kernel's size may exceed the last size that was noted.
func (f *File) Shrunk() bool {
	f.size.mu.Lock()
	defer f.size.mu.Unlock()
	return f.size.tooLarge
}

func (s *sizeState) bounds() (least, most uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.min, s.max
}

// assume notes the first size that the kernel is told. No revoke has made the kernel discard that one.
func (s *sizeState) assume(size uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isKnown {
		s.growLocked(size)
	}
}

// note notes a size that the kernel may take, or certainly takes.
func (s *sizeState) note(size uint64, isCertain bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tooLarge = s.tooLarge || size < s.max
	s.min, s.max = min(s.min, size), max(s.max, size)
	if isCertain {
		s.growLocked(size)
	}
}

// accepted notes that the kernel has accepted a reply since the last revoke. While the file is open, a write can still
// have made the kernel discard it, so the lower bound stays.
func (s *sizeState) accepted(size uint64, isOpen func() bool) {
	least, _ := s.bounds()
	isCertain := least == size || !isOpen()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.max, s.tooLarge = size, false
	if isCertain {
		s.growLocked(size)
	}
}

func (s *sizeState) growLocked(size uint64) {
	s.isKnown = true
	s.min, s.max = max(s.min, size), max(s.max, size)
}

// set replaces the bounds.
func (s *sizeState) set(bounds Span) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isKnown = true
	s.min, s.max = bounds.From, bounds.To
}

// mayHaveFallen notes that a late reply may have set an old size.
func (s *sizeState) mayHaveFallen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.min = 0
}

// revoked notes that the kernel has no pages any more.
func (s *sizeState) revoked() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastFill = nil
}
