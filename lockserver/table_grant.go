package lockserver

import (
	"fmt"
	"time"

	"dfs/blockstore"
	"dfs/internal/vocab/away"
)

// Acquire queues requests of a session. One that waits for the lock already
// has its request raised to the greater mode, in its place.
func (t *Table) Acquire(now time.Time, id blockstore.WriterID, stream uint64, reqs []Request) {
	t.acquire(now, id, stream, reqs, away.ClientPart{})
}

func (t *Table) acquire(now time.Time, id blockstore.WriterID, stream uint64, reqs []Request, part away.ClientPart) {
	s := t.live(id, stream)
	if s == nil || !s.ready {
		return
	}
	for n, r := range reqs {
		if len(s.locks) >= 2*t.o.SessionLocksMax || len(t.locks) >= 2*t.o.LocksMax+t.o.RememberMax {
			t.doom(s, fmt.Sprintf("session %d exceeds the limit on locks (it has %d), and does not release idle ones", id, len(s.locks)))
			return
		}
		l := t.entry(now, r.ID)
		queued := false
		for i := range l.queue {
			if l.queue[i].s == s {
				l.queue[i].mode = max(l.queue[i].mode, r.Mode)
				l.queue[i].optional = l.queue[i].optional && part.IsOptional(n)
				queued = true
			}
		}
		if !queued {
			l.queue = append(l.queue, waiter{s: s, mode: r.Mode, since: now, optional: part.IsOptional(n)})
			s.locks[l.id] = l
		}
		t.advance(now, l)
	}
	t.evict(now, s)
}

// advance grants from the head of the queue while that fits, and revokes what
// stands in the way of the first that does not.
func (t *Table) advance(now time.Time, l *lock) {
	defer t.settle(l)
	if t.awaited > 0 {
		return
	}
	for len(l.queue) > 0 {
		w := l.queue[0]
		isDeclined := w.optional && (l.isHeldByAbsent(w) || t.guardsKeptList(now, l.id))
		if isDeclined {
			t.emit(w.s, Output{declined: &l.id})
		}
		if isDeclined || w.s.doomed != "" {
			l.queue = l.queue[1:]
			l.forgetSession(w.s)
			continue
		}
		if !l.fits(w) {
			t.revokeFor(now, l, w)
			return
		}
		l.queue = l.queue[1:]
		t.grant(now, l, w)
	}
	l.queue = nil
}

// fits reports whether no other session's hold is in the way of w.
func (l *lock) fits(w waiter) bool {
	for _, h := range l.holders {
		if h.conflicts(w) {
			return false
		}
	}
	return true
}

func (t *Table) grant(now time.Time, l *lock, w waiter) {
	h := l.holdOf(w.s)
	if h == nil {
		h = &hold{s: w.s}
		l.holders = append(l.holders, h)
	}
	if h.number == 0 {
		t.setGiven(l.id)
	}
	t.renumber(now, l, h)
	h.mode, h.since = max(h.mode, w.mode), time.Time{}
	l.setOpen(w.s, false)
	w.s.locks[l.id] = l
	t.emit(w.s, Output{Grant: &Grant{ID: l.id, Number: h.number, Mode: h.mode, MinIndex: max(l.index, t.floor), Open: l.openElsewhere(w.s)}})
}

// renumber gives h a number above all before it; nothing that named the older
// one counts any more.
func (t *Table) renumber(now time.Time, l *lock, h *hold) {
	t.number++
	h.number, h.granted, h.revoking = t.number, now, false
	if h.age != nil {
		h.s.age.MoveToBack(h.age)
	} else {
		h.age = h.s.age.PushBack(l)
	}
}

// revokeFor asks back what is in the way of w, once its minimum hold is over.
func (t *Table) revokeFor(now time.Time, l *lock, w waiter) {
	to := Shared
	if w.mode == Exclusive {
		to = None
	}
	for _, h := range l.holders {
		if h.conflicts(w) {
			t.revoke(now, l, h, to)
		}
	}
}

func (t *Table) revoke(now time.Time, l *lock, h *hold, to Mode) {
	if h.s.isAbsent() {
		t.need(l.id, h)
		return
	}
	if now.Sub(h.granted) < t.o.MinHold {
		return
	}
	if h.since.IsZero() {
		h.since, h.excused = now, time.Time{}
	}
	if h.revoking && h.to <= to {
		return
	}
	h.revoking, h.to = true, to
	if len(l.queue) > 0 && !l.id.Fixed() {
		t.contention.add(now, l.id)
	}
	t.emit(h.s, Output{Revoke: &Revoke{ID: l.id, Number: h.number, To: to}})
}

// Release takes releases of a session. One that names another grant than the
// current one changes nothing but the lock's index, which a greater value
// never harms.
func (t *Table) Release(now time.Time, id blockstore.WriterID, stream uint64, rels []Release) {
	s := t.live(id, stream)
	if s == nil || !s.ready {
		return
	}
	for _, r := range rels {
		if r.Epoch != t.epoch {
			continue
		}
		l := t.locks[r.ID]
		if l == nil {
			if t.implicitHolder(r.ID) != s || r.Number != 0 {
				continue
			}
			l = t.entry(now, r.ID)
		}
		l.index = max(l.index, r.Index)
		h := l.holdOf(s)
		if h == nil || h.number != r.Number || r.To >= h.mode {
			continue
		}
		t.release(l, h, r.To, r.Open)
		t.advance(now, l)
	}
	t.evictOldest(now, s, len(s.locks)-t.o.SessionLocksMax)
}

func (t *Table) release(l *lock, h *hold, to Mode, open bool) {
	h.since, h.revoking = time.Time{}, false
	if to == None {
		t.dropHold(l, h)
		l.setOpen(h.s, open)
		l.forgetSession(h.s)
		return
	}
	h.mode = to
	if h.number == 0 {
		t.setGiven(l.id)
		h.age = h.s.age.PushBack(l)
	}
}

// evict asks the oldest locks back of a session that has too many. While the table is over its bound, it does so of any that wants more than its
// share, and else of the one that has most.
func (t *Table) evict(now time.Time, s *session) {
	t.evictOldest(now, s, len(s.locks)-t.o.SessionLocksMax)
	over := len(t.locks) - t.idle.Len() - t.o.LocksMax
	if over <= 0 {
		return
	}
	if s.age.Len() <= t.o.LocksMax/len(t.sessions) {
		for _, other := range t.sessions {
			if other.age.Len() > s.age.Len() {
				s = other
			}
		}
	}
	t.evictOldest(now, s, over)
}

// evictionsMax bounds the excess locks that one session is asked for at a time. Each message looks at all of those.
const evictionsMax = 1024

func (t *Table) evictOldest(now time.Time, s *session, over int) {
	over = min(over, evictionsMax)
	for e := s.age.Front(); e != nil && over > 0; over-- {
		l := e.Value.(*lock)
		e = e.Next()
		if h := l.holdOf(s); h != nil && !h.revoking {
			t.revoke(now, l, h, None)
			if len(l.queue) == 0 {
				h.since = time.Time{} // its time runs from when another wants it
			}
		}
	}
}

// standstill is how long a proof of leadership may take before the log counts as standing still. It is well above what a busy disk takes,
// since this part of each proof is not given back: otherwise the leases of dead clients would never run out on a log that is always slow.
const standstill = 3 * time.Second

// Proving tells that a proof of leadership has begun, Proven that one has succeeded.
func (t *Table) Proving(begun time.Time) {
	if t.proving.IsZero() {
		t.proving = begun
	}
}

// Proven ends what Proving has begun.
func (t *Table) Proven() { t.proving = time.Time{} }

// lost is how much of the time since the last call of Tick nobody could use: the caller paused, or the log stood still. In the first case
// keep-alives and releases may lie unread. In the second no client can attach, renew its lease, or write what it has to before it releases a lock.
func (t *Table) lost(now time.Time, every time.Duration) time.Duration {
	const pause = time.Second
	passed := now.Sub(t.lastTick)
	switch {
	case t.lastTick.IsZero():
		return 0
	case passed-every > pause:
		return passed - every
	case !t.proving.IsZero() && now.Sub(t.proving) > standstill:
		return passed
	}
	return 0
}

// giveBack prolongs what is waited for by a time that nobody could use.
func (t *Table) giveBack(late time.Duration) {
	for _, s := range t.sessions {
		if s.isAbsent() {
			continue
		}
		s.expires, s.claimBy = s.expires.Add(late), s.claimBy.Add(late)
		s.grantsRecalled = s.grantsRecalled.Add(late)
	}
	for l := range t.waiting {
		for _, h := range l.holders {
			if !h.since.IsZero() {
				h.since, h.excused = h.since.Add(late), h.excused.Add(late)
			}
		}
	}
}

// revokeTimeoutsMax is how many times RevokeTimeout a session may take at most that is held up by others, or by its link.
const revokeTimeoutsMax = 3

// heldUp reports whether s waits for a lock that another session has not given up since a quarter of RevokeTimeout: an operation that waits for it
// may have pinned what s does not give up.
func (t *Table) heldUp(now time.Time, s *session) bool {
	for _, l := range s.locks {
		for _, h := range l.holders {
			if h.s != s && !h.since.IsZero() && now.Sub(h.since) >= t.o.RevokeTimeout/4 && l.waits(s) {
				return true
			}
		}
	}
	return false
}

// overdue reports whether h has not been given up in time, and nobody else is to blame.
func (t *Table) overdue(now time.Time, h *hold) bool {
	limit := t.o.RevokeTimeout
	if h.since.IsZero() || now.Sub(h.since) < limit || now.Sub(h.excused) < limit {
		return false
	}
	transfers := now.Sub(h.s.transferred) < limit/4
	if now.Sub(h.since) < revokeTimeoutsMax*limit && (transfers || t.heldUp(now, h.s)) {
		h.excused = now
		return false
	}
	return true
}

// Tick does what time brings: revokes whose minimum hold is over, sessions
// that did not answer one, leases that ran out. It returns when it wants to be
// called next, at the latest. Every lease, and every revoke, gets the time back that was lost to it.
func (t *Table) Tick(now time.Time) time.Time {
	const every = 250 * time.Millisecond
	if lost := t.lost(now, every); lost > 0 {
		t.giveBack(lost)
	}
	t.lastTick = now
	next := now.Add(every)
	for l := range t.waiting {
		t.advance(now, l)
		for _, h := range l.holders {
			switch due := h.granted.Add(t.o.MinHold); {
			case t.overdue(now, h):
				t.doom(h.s, fmt.Sprintf("session %d %q did not release %s within %v", h.s.id, h.s.label.name, describe(l.id), t.o.RevokeTimeout))
			case !h.revoking && due.After(now) && due.Before(next):
				next = due
			}
		}
	}
	for _, s := range t.sessions {
		t.enforceGrantRecall(now, s)
		t.expireDrains(now, s)
		switch {
		case s.over && !now.Before(s.expires):
			t.free(now, s)
		case !s.over && !s.fencing && !now.Before(s.expires):
			t.expired(now, s)
		case s.expires.After(now) && s.expires.Before(next):
			next = s.expires
		}
	}
	return next
}
