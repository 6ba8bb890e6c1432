package pagecoherence

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// This file orders page fills and writes. The race that it closes:
//
//  1. A write changes the kernel's page or invalidates it, and the kernel sends the WRITE.
//  2. The page leaves the cache, and a READ for it is served before the WRITE.
//  3. The page now holds old bytes. If a mapping makes it dirty, they are written back over the write.
//
// So a fill waits for the writes to its pages that have arrived (BeginFill). And a write invalidates the pages that were
// filled before it arrived, because that READ may have been sent after the WRITE (Overtaken). The kernel invalidates again
// after a synchronous direct write (fuse_direct_io), but not after an asynchronous one.

const (
	// fillRecent is the longest assumed time between the sending of a buffered write and its arrival. A direct write
	// needs no such bound: its pages are gone anyway, so invalidating them again costs no fill.
	fillRecent = 100 * time.Millisecond
	// fillsMax bounds the fills that are remembered for one file. Beyond it fills are merged, which invalidates more.
	fillsMax = 32
)

// fill is a range of pages that a READ has filled.
type fill struct {
	Span
	at time.Time
}

func (f *fill) merge(other fill) {
	if f.To == 0 {
		*f = other
		return
	}
	f.From, f.To = min(f.From, other.From), max(f.To, other.To)
	if other.at.After(f.at) {
		f.at = other.at
	}
}

// Write is a buffered or direct write that has arrived and is not finished.
type Write struct {
	// Erased must be restored before the write. See DistrustGap.
	Erased []Erased

	pages   Span
	gap     Span // see DistrustGap
	offset  uint64
	direct  bool
	arrived time.Time
	sent    time.Time // a buffered write was not sent before this time
	done    chan struct{}
}

// fillLog holds the unfinished writes and the recent fills of a file.
type fillLog struct {
	last atomic.Int64 // time of the last fill, in Unix nanoseconds

	mu       sync.Mutex
	writes   []*Write
	fills    []fill
	unlocked time.Time // see InodeUnlocks
}

// InodeUnlocks notes that a request ends for which the kernel holds its inode lock: a buffered write, a truncation or an
// allocation. No later buffered write can have been sent before now. Without this bound, such a write could wait for
// LockedWait to invalidate a page that it has locked itself.
func (f *File) InodeUnlocks() {
	f.gaps.reset()
	f.fills.mu.Lock()
	defer f.fills.mu.Unlock()
	f.fills.unlocked = time.Now()
}

// BeginWrite makes fills of the pages of io wait until EndWrite.
func (f *File) BeginWrite(io IO) *Write {
	now := time.Now()
	w := &Write{
		pages: f.kernel.PageSize.Pages(io.Bytes), offset: io.Bytes.From, direct: io.Kind == DirectWrite,
		arrived: now, sent: now.Add(-fillRecent), done: make(chan struct{}),
	}
	if io.Kind == BufferedWrite {
		f.ownWrites.written(io.Bytes.To)
	}
	l := &f.fills
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unlocked.After(w.sent) {
		w.sent = l.unlocked
	}
	l.writes = append(l.writes, w)
	return w
}

// EndWrite lets the fills continue that wait for w.
func (f *File) EndWrite(w *Write) {
	l := &f.fills
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = slices.DeleteFunc(l.writes, func(other *Write) bool { return other == w })
	close(w.done)
}

// BeginFill notes that a READ fills the pages of r, or returns a channel that the READ must wait for first. A fill is
// remembered only if the file is open for writing: an earlier READ was sent before any write.
func (f *File) BeginFill(r Span, writable bool) <-chan struct{} {
	if applied := f.Overdue(); applied != nil {
		return applied
	}
	if w := f.fills.add(f.kernel.PageSize.Pages(r), writable); w != nil {
		return w.done
	}
	f.pages.Store(true)
	f.tails.filled(f.kernel.PageSize.Pages(r))
	f.fills.last.Store(time.Now().UnixNano())
	return nil
}

// Overtaken returns the smallest range that covers the pages which a READ may have filled after w began, and which are
// wrong for that reason. If the range is not empty, the caller releases its locks and calls InvalidateOvertaken.
func (f *File) Overtaken(w *Write) Span {
	var wrong fill
	if !w.gap.Empty() {
		wrong.Span = f.kernel.PageSize.Pages(w.gap)
	}
	if !w.direct && !f.handOvers.recent() {
		return wrong.Span // no revoke has removed the page that the write changed
	}
	if old := f.fills.filledSince(w); !old.Empty() {
		wrong.merge(fill{Span: old})
	}
	return wrong.Span
}

// InvalidateOvertaken invalidates the result of Overtaken.
func (f *File) InvalidateOvertaken(w *Write, pages Span) {
	limit := LockedWait
	if w.direct {
		limit = 0
	}
	f.InvalidatePages(pages, limit)
	f.fills.remove(pages) // only now, so that another write to these pages does not finish sooner
}

func (l *fillLog) add(pages Span, remember bool) *Write {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.writes {
		if w.pages.From < pages.To && pages.From < w.pages.To {
			return w
		}
	}
	if remember {
		if len(l.fills) >= fillsMax {
			l.compactLocked()
		}
		l.fills = append(l.fills, fill{pages, time.Now()})
	}
	return nil
}

// compactLocked merges the fills that are too old to matter to a buffered write. If too many remain, it merges all.
func (l *fillLog) compactLocked() {
	oldest := time.Now().Add(-fillRecent)
	for _, w := range l.writes {
		if w.sent.Before(oldest) {
			oldest = w.sent
		}
	}
	var merged fill
	kept := l.fills[:0]
	for _, f := range l.fills {
		if f.at.Before(oldest) {
			merged.merge(f)
		} else {
			kept = append(kept, f)
		}
	}
	if len(kept) > fillsMax/2 {
		for _, f := range kept {
			merged.merge(f)
		}
		kept = kept[:0]
	}
	if merged.To > 0 {
		kept = append(kept, merged)
	}
	l.fills = kept
}

func (l *fillLog) filledSince(w *Write) Span {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all fill
	for _, f := range l.fills {
		if f.Span = f.intersect(w.pages); !f.Empty() && (w.direct || !f.at.Before(w.sent)) {
			all.merge(f)
		}
	}
	return all.Span
}

func (l *fillLog) remove(pages Span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.fills
	l.fills = make([]fill, 0, len(old))
	for _, f := range old {
		for _, rest := range [...]Span{{f.From, min(f.To, pages.From)}, {max(f.From, pages.To), f.To}} {
			if !rest.Empty() {
				l.fills = append(l.fills, fill{rest, f.at})
			}
		}
	}
	if len(l.fills) > fillsMax {
		l.compactLocked()
	}
}

func (l *fillLog) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fills = l.fills[:0]
}
