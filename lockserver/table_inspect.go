package lockserver

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/vocab/lockstate"
)

const (
	// silenceMax is how long an active session may send nothing: two and a half of the default keep-alive intervals.
	silenceMax = 2500 * time.Millisecond
	// entriesMax bounds Table.entries.
	entriesMax = 4096
	// fileScanMax bounds the inodes with file locks that one listing looks at.
	fileScanMax = 1 << 14
)

// sessionLabel is what the table knows of a session for operators alone.
type sessionLabel struct {
	name     string
	usage    *lockstate.Usage // replaced, never changed
	reported time.Time
}

// setName names a session that is in the table.
func (t *Table) setName(id blockstore.WriterID, name string) { t.sessions[id].label.name = name }

// name returns a session's name, or "" if the session is not in the table.
func (t *Table) name(id blockstore.WriterID) string {
	if s := t.sessions[id]; s != nil {
		return s.label.name
	}
	return ""
}

func (s *session) client(now time.Time) lockstate.Client {
	c := lockstate.Client{ID: uint64(s.id), Name: s.label.name, State: lockstate.Active, LeaseLeft: max(s.expires.Sub(now), 0)}
	switch {
	case s.over || s.fencing || s.doomed != "":
		c.State = lockstate.Ending
	case s.isAbsent():
		c.State = lockstate.Absent
		c.AbsentFor = now.Sub(s.absence.since)
	case s.awaited:
		c.State = lockstate.Awaited
	case s.stream == 0:
		c.State = lockstate.Disconnected
	case s.ttl-c.LeaseLeft > min(silenceMax, s.ttl*5/6):
		c.State = lockstate.Unresponsive
	}
	return c
}

// report records a session's report, and returns who blocks the requests that it names.
func (t *Table) report(now time.Time, id blockstore.WriterID, stream uint64, r *lockstate.Report) []lockstate.Blocker {
	s := t.live(id, stream)
	if s == nil {
		return nil
	}
	s.label.usage, s.label.reported = r.Usage, now
	if r.Transferring {
		s.transferred = now
	}
	var blockers []lockstate.Blocker
	var awaited []lockstate.Client
	if len(r.Wants) > 0 {
		awaited = t.awaitedClients(now)
	}
	for _, w := range r.Wants {
		l := t.locks[LockID(w.Lock)]
		queued := l != nil && len(l.queue) > 0
		if queued || t.files[LockID(w.Lock)] != nil || t.contention.has(LockID(w.Lock)) {
			t.noteEntry(w)
		}
		if !queued || !l.waits(s) {
			continue
		}
		if len(awaited) > 0 {
			blockers = append(blockers, lockstate.Blocker{Lock: w.Lock, Client: awaited[0]})
		} else if h := l.slowestHolderBut(now, s); h != nil {
			blockers = append(blockers, lockstate.Blocker{Lock: w.Lock, Client: h.s.client(now)})
		}
	}
	return blockers
}

// noteEntry remembers where a session saw an inode. A full map loses an arbitrary entry.
func (t *Table) noteEntry(w lockstate.Want) {
	if w.Entry.Dir == 0 {
		return
	}
	if _, known := t.entries[w.Lock]; !known && len(t.entries) >= entriesMax {
		for other := range t.entries {
			delete(t.entries, other)
			break
		}
	}
	t.entries[w.Lock] = w.Entry
}

// delay is how long h has left a revoke unanswered.
func (h *hold) delay(now time.Time) time.Duration {
	if h.since.IsZero() {
		return 0
	}
	return max(now.Sub(h.since), 0)
}

func (l *lock) slowestHolderBut(now time.Time, s *session) (slowest *hold) {
	for _, h := range l.holders {
		if h.s != s && (slowest == nil || h.delay(now) > slowest.delay(now)) {
			slowest = h
		}
	}
	return slowest
}

// awaitedClients returns the oldest of the sessions that delay all grants.
func (t *Table) awaitedClients(now time.Time) []lockstate.Client {
	list := []lockstate.Client{}
	if t.awaited == 0 {
		return list
	}
	for _, s := range t.sessions {
		if s.awaited {
			list = append(list, s.client(now))
		}
	}
	slices.SortFunc(list, func(a, b lockstate.Client) int { return cmp.Compare(a.ID, b.ID) })
	return list[:min(len(list), lockstate.PartiesMax)]
}

// listSessions returns the sessions above an id, in no order.
func (t *Table) listSessions(now time.Time, after blockstore.WriterID) []lockstate.Session {
	list := make([]lockstate.Session, 0, len(t.sessions))
	for id, s := range t.sessions {
		if id <= after {
			continue
		}
		info := lockstate.Session{Client: s.client(now), Version: s.version, Lease: s.ttl, Locks: len(s.locks), Usage: s.label.usage}
		if info.Usage != nil {
			info.UsageAge = now.Sub(s.label.reported)
		}
		list = append(list, info)
	}
	return list
}

// listLocks looks at the locks with waiters, as each Tick does, and at a bounded number of file locks.
func (t *Table) listLocks(now time.Time) *lockstate.Locks {
	waiting := slices.SortedFunc(maps.Keys(t.waiting), func(a, b *lock) int { return a.queue[0].since.Compare(b.queue[0].since) })
	var files []*fileLocks
	for _, f := range t.files {
		if files = append(files, f); len(files) == fileScanMax {
			break
		}
	}
	slices.SortFunc(files, func(a, b *fileLocks) int {
		return cmp.Or(cmp.Compare(b.longestWait(now), a.longestWait(now)), cmp.Compare(a.id, b.id))
	})

	list := []lockstate.Lock{}
	for _, l := range waiting[:min(len(waiting), lockstate.LocksMax)] {
		list = append(list, l.describe(now))
	}
	for _, f := range files[:min(len(files), lockstate.LocksMax)] {
		list = append(list, f.describe(now))
	}
	longestWait := func(l lockstate.Lock) time.Duration {
		if len(l.Waiters) == 0 {
			return -1
		}
		return l.Waiters[0].Waiting
	}
	slices.SortStableFunc(list, func(a, b lockstate.Lock) int { return cmp.Compare(longestWait(b), longestWait(a)) })
	return &lockstate.Locks{Locks: list[:min(len(list), lockstate.LocksMax)], Truncated: len(t.waiting)+len(t.files) > lockstate.LocksMax,
		Awaited: t.awaitedClients(now), Contended: t.contention.top(now)}
}

func (l *lock) describe(now time.Time) lockstate.Lock {
	d := lockstate.Lock{HolderCount: len(l.holders), WaiterCount: len(l.queue), Holders: []lockstate.Party{}}
	d.Kind, d.Inode = classify(l.id)
	holders := slices.Clone(l.holders)
	slices.SortStableFunc(holders, func(a, b *hold) int { return cmp.Compare(b.delay(now), a.delay(now)) })
	for _, h := range holders[:min(len(holders), lockstate.PartiesMax)] {
		d.Holders = append(d.Holders, lockstate.Party{Client: h.s.client(now), Exclusive: h.mode == Exclusive, Waiting: h.delay(now)})
	}
	for _, w := range l.queue[:min(len(l.queue), lockstate.PartiesMax)] {
		d.Waiters = append(d.Waiters, lockstate.Party{Client: w.s.client(now), Exclusive: w.mode == Exclusive, Waiting: now.Sub(w.since)})
	}
	return d
}

func (f *fileLocks) longestWait(now time.Time) time.Duration {
	if len(f.queue) == 0 {
		return -1
	}
	return now.Sub(f.queue[0].since)
}

func (f *fileLocks) describe(now time.Time) lockstate.Lock {
	d := lockstate.Lock{Kind: lockstate.KindFile, Inode: uint64(f.id), HolderCount: len(f.held), WaiterCount: len(f.queue),
		Holders: []lockstate.Party{}, Waiters: []lockstate.Party{}}
	for _, h := range f.held[:min(len(f.held), lockstate.PartiesMax)] {
		d.Holders = append(d.Holders, lockstate.Party{Client: h.s.client(now), Exclusive: h.Type == FileWrite, PID: h.PID})
	}
	for _, w := range f.queue[:min(len(f.queue), lockstate.PartiesMax)] {
		d.Waiters = append(d.Waiters, lockstate.Party{Client: w.s.client(now), Exclusive: w.req.Lock.Type == FileWrite,
			Waiting: now.Sub(w.since), PID: w.req.Lock.PID})
	}
	return d
}
