package pagecoherence

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"dfs/lockserver"
)

// IOKind says what state the kernel keeps a request's pages in until the reply.
type IOKind uint8

// The kinds of request.
const (
	NoIO          IOKind = iota
	Fill                 // all pages are locked and not up to date
	BufferedWrite        // one page may be locked, and is then not up to date
	DirectWrite          // the kernel invalidated the pages before it sent the request
	WriteBack            // all pages are up to date, and were dirty
	// Truncate has no pages. The kernel sends no write-back until the reply, so a dirty page cannot be invalidated.
	Truncate
)

// IO is the effect of a request on the kernel's pages.
type IO struct {
	Kind  IOKind
	Bytes Span
}

// Leaves returns the bytes whose pages are in the kernel after the request.
func (io IO) Leaves() Span {
	if io.Kind == Fill || io.Kind == BufferedWrite {
		return io.Bytes
	}
	return Span{}
}

func (io IO) locksPages() bool {
	return !io.Bytes.Empty() && (io.Kind == Fill || io.Kind == BufferedWrite || io.Kind == WriteBack)
}

// Waiter is a request that waits for the file's lock.
type Waiter struct {
	Mode lockserver.Mode
	IO   IO
	// Wake ends the wait, so that the request can try Admit again.
	Wake func()

	woken  bool
	parked bool // it waits for something other than the lock, so admission would not help
}

// gate admits requests while the lock is being revoked. An invalidation waits for the requests that have pages locked,
// so those requests must not wait for the end of the revoke.
type gate struct {
	pageSize PageSize
	held     atomic.Uint32 // the strongest mode that was pinned since the last revoke
	revoking atomic.Bool
	prepared atomic.Uint32 // 1 + the mode that BeginRevoke was given; 0: not called

	mu       sync.Mutex
	open     bool
	only     []Span        // if not nil, only writes to these pages and truncations are admitted
	admitted int           // requests that were admitted and have not finished
	drained  chan struct{} // closed when the gate is closed and admitted falls to 0
	waiters  map[*Waiter]struct{}
	served   []Span        // bytes that requests left in the kernel during the revoke
	blocked  chan struct{} // closed when a request with locked pages begins to wait; nil: nobody watches
}

// Revoking reports whether a revoke is under way. Replies must not be cached meanwhile.
func (f *File) Revoking() bool { return f.gate.revoking.Load() }

func (f *File) holdsExclusive() bool { return f.gate.held.Load() == uint32(lockserver.Exclusive) }

// Pinned notes that the lock is held in mode. The first pin of a grant can come after the revoke of that grant has
// opened the gate. Requests that were refused until then are woken.
func (f *File) Pinned(mode lockserver.Mode) {
	g := &f.gate
	for {
		old := g.held.Load()
		if uint32(mode) <= old {
			return
		}
		if g.held.CompareAndSwap(old, uint32(mode)) {
			break
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wakeLocked()
}

// Admit reports whether the request may run without a pin, under the lock that is being revoked. The caller then ends
// with Finish. Otherwise w counts as waiting until StopWaiting.
func (f *File) Admit(w *Waiter) bool {
	g := &f.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.admitsLocked(w) {
		g.admitted++
		return true
	}
	g.addWaiterLocked(w)
	return false
}

// StopWaiting ends the wait of w, and reports whether the gate woke it.
func (f *File) StopWaiting(w *Waiter) (woken bool) {
	g := &f.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.waiters, w)
	return w.woken
}

// Waiting returns the number of requests that wait.
func (f *File) Waiting() int {
	f.gate.mu.Lock()
	defer f.gate.mu.Unlock()
	return len(f.gate.waiters)
}

// Park runs wait, during which a request holds no lock of the file server. Invalidations skip the request's pages.
func (f *File) Park(io IO, wait func()) {
	w := &Waiter{IO: io, parked: true}
	f.gate.mu.Lock()
	f.gate.addWaiterLocked(w)
	f.gate.mu.Unlock()
	wait()
	f.StopWaiting(w)
}

// Finish ends a request that left some bytes in the kernel. A request that holds a pin calls Finish before it unpins.
func (f *File) Finish(left Span, admitted bool) {
	g := &f.gate
	if !admitted && (left.Empty() || !g.revoking.Load()) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !left.Empty() {
		g.served = append(g.served, left)
	}
	if !admitted {
		return
	}
	if g.admitted--; g.admitted == 0 && !g.open && g.drained != nil {
		close(g.drained)
		g.drained = nil
	}
}

func (g *gate) admitsLocked(w *Waiter) bool {
	switch {
	case w.parked || !g.open || uint32(w.Mode) > g.held.Load():
		return false
	case g.only == nil || w.IO.Kind == Truncate:
		return true
	case w.IO.Kind == Fill:
		return false // the invalidation skips its pages
	}
	pages := g.pageSize.Pages(w.IO.Bytes)
	return slices.ContainsFunc(g.only, func(s Span) bool {
		s = g.pageSize.Pages(s)
		return s.From < pages.To && pages.From < s.To
	})
}

func (g *gate) addWaiterLocked(w *Waiter) {
	if g.waiters == nil {
		g.waiters = map[*Waiter]struct{}{}
	}
	g.waiters[w] = struct{}{}
	if g.blocked != nil && w.IO.locksPages() {
		close(g.blocked)
		g.blocked = nil
	}
}

func (g *gate) wakeLocked() {
	for w := range g.waiters {
		if g.admitsLocked(w) {
			w.woken = true
			w.Wake()
		}
	}
}

// openAll admits every request that the held mode allows.
func (g *gate) openAll() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open, g.only = true, nil
	g.wakeLocked()
}

// closeAndDrain admits no more requests, and waits for the admitted ones. Each of those is bounded in time.
func (g *gate) closeAndDrain() {
	g.mu.Lock()
	g.open, g.only = false, nil
	if g.admitted == 0 {
		g.mu.Unlock()
		return
	}
	drained := make(chan struct{})
	g.drained = drained
	g.mu.Unlock()
	<-drained
}

func (g *gate) takeServed() []Span {
	g.mu.Lock()
	defer g.mu.Unlock()
	served := g.served
	g.served = nil
	return served
}

// reopenForServed takes the served ranges and admits writes to them, because their invalidation writes dirty pages back.
// Without such ranges the gate stays closed.
func (g *gate) reopenForServed() []Span {
	g.mu.Lock()
	defer g.mu.Unlock()
	served := g.served
	g.served = nil
	if len(served) > 0 {
		g.open, g.only = true, served
		g.wakeLocked()
	}
	return served
}

// unlocked returns the parts of r that no waiting request has locked, in ascending order. The channel is closed when
// another request with locked pages begins to wait.
func (g *gate) unlocked(r Span) (parts []Span, blocked <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.blocked == nil {
		g.blocked = make(chan struct{})
	}
	var locked []Span
	for w := range g.waiters {
		pages := g.pageSize.Pages(w.IO.Bytes).intersect(Span{r.From, g.pageSize.Pages(r).To})
		if w.IO.locksPages() && !pages.Empty() && !g.admitsLocked(w) {
			locked = append(locked, pages)
		}
	}
	slices.SortFunc(locked, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	at := r.From
	for _, pages := range locked {
		if pages.From > at {
			parts = append(parts, Span{at, pages.From})
		}
		at = max(at, pages.To)
	}
	if at < r.To {
		parts = append(parts, Span{at, r.To})
	}
	return parts, g.blocked
}
