package lockserver

import (
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/vocab/away"
)

// A session that may be absent is not fenced when its lease expires. Its mount answers nothing from its caches by then,
// so the table can wait until somebody needs a lock:
//
//	present ── lease expires ──► absent ── exclusive lock or file lock needed ──► fenced
//	   ▲                          │  │
//	   └──── attach, claims ──────┘  └── shared lock needed ──► mark proposed ── committed ──► lapsed
//
// A lapsed session has lost all its shared locks, and is never renewed. It is still absent, until it attaches to send its
// records and to end. The mark is in the log before any lock moves, so no later leader renews the session either.

// absence is a session's part in these rules.
type absence struct {
	isAllowed   bool // by its last hello
	token       blockstore.Token
	predecessor blockstore.Session
	since       time.Time // zero while it is present
	lapse       lapseState
	needed      LockID // the lock, or the file with locks, for which it is fenced; 0: none
	keepsFiles  bool   // it ends because of its absence, so its file locks and orphans are kept for a successor
}

type lapseState uint8

const (
	notLapsed lapseState = iota
	lapseProposed
	lapsed
)

func (s *session) isAbsent() bool { return !s.absence.since.IsZero() }

// hasPresent reports whether any session may want its lease renewed.
func (t *Table) hasPresent() bool { return len(t.sessions) > t.absent }

// noteHello takes what a hello says about absence. The session must be in the table.
func (t *Table) noteHello(id blockstore.WriterID, token blockstore.Token, hello away.ClientPart) {
	a := &t.sessions[id].absence
	a.isAllowed = hello.MayBeAbsent
	a.token = token
	a.predecessor = blockstore.Session{Writer: blockstore.WriterID(hello.Predecessor.Writer), Token: hello.Predecessor.Token}
	if p := t.sessions[a.predecessor.Writer]; p != nil && p.absence.token == a.predecessor.Token {
		p.absence.isAllowed = false // it is fenced as soon as its lease is over
	}
}

// expired is called at each Tick for a session whose lease is over, and whose fence is not proposed.
func (t *Table) expired(now time.Time, s *session) {
	mayBeAbsent := s.absence.isAllowed && s.ready && s.doomed == ""
	switch absentFor := now.Sub(s.absence.since); {
	case !mayBeAbsent:
		t.fence(s)
	case !s.isAbsent():
		t.beginAbsence(now, s)
	case absentFor >= away.FenceAfter:
		t.fenceAbsent(s)
	case absentFor >= away.LapseAfter:
		t.beginLapse(s)
	}
}

func (t *Table) fence(s *session) {
	if !s.fencing && !s.over {
		s.fencing = true
		t.emit(s, Output{Fence: true})
	}
}

func (t *Table) fenceAbsent(s *session) {
	s.absence.keepsFiles = s.doomed == "" && !s.over
	t.fence(s)
}

// beginAbsence also looks again at all that waits, because a request for one of the session's locks is a need now.
func (t *Table) beginAbsence(now time.Time, s *session) {
	s.absence.since = now
	t.absent++
	t.emit(s, Output{change: becameAbsent})
	t.Detach(now, s.id, s.stream)
	for l := range t.waiting {
		t.advance(now, l)
	}
	if s.fileCnt > 0 {
		t.advanceFiles()
	}
	for id := range s.delegated {
		if len(t.delegations[id].deferred) > 0 {
			t.fenceAbsent(s)
		}
	}
	if t.absent > away.SessionsMax {
		t.fenceLongestAbsent()
	}
}

func (t *Table) fenceLongestAbsent() {
	var longest *session
	staying := 0
	for _, s := range t.sessions {
		if !s.isAbsent() || s.fencing || s.over {
			continue
		}
		staying++
		if longest == nil || s.absence.since.Before(longest.absence.since) {
			longest = s
		}
	}
	if staying > away.SessionsMax {
		t.fenceAbsent(longest)
	}
}

// endAbsence is called when a session attaches, or leaves the table.
func (t *Table) endAbsence(now time.Time, s *session) {
	if s.isAbsent() {
		s.absence.since = time.Time{}
		s.grantsRecalled = now // it could not answer a recall before
		t.absent--
	}
}

// need takes the place of a revoke, which an absent session cannot answer.
func (t *Table) need(id LockID, h *hold) {
	if h.mode == Exclusive {
		h.s.absence.needed = id
		t.fenceAbsent(h.s)
	} else {
		t.beginLapse(h.s)
	}
}

func (t *Table) beginLapse(s *session) {
	if s.absence.lapse == notLapsed && !s.fencing && !s.over {
		s.absence.lapse = lapseProposed
		t.emit(s, Output{change: needsMark})
	}
}

// finishLapse takes the outcome of a mark's proposal. Without a mark, only a fence can free the shared locks.
func (t *Table) finishLapse(now time.Time, id blockstore.WriterID, isMarked bool) {
	s := t.sessions[id]
	if s == nil {
		return
	}
	if !isMarked {
		t.fenceAbsent(s)
		return
	}
	s.absence.lapse = lapsed
	for _, l := range s.locks {
		if h := l.holdOf(s); h != nil && h.mode == Shared {
			t.release(l, h, None, false)
			t.advance(now, l)
		}
	}
}

// noteEnd takes a session's End. A lapsed session ends only to make way for its successor.
func (t *Table) noteEnd(id blockstore.WriterID, stream uint64) {
	if s := t.live(id, stream); s != nil {
		s.absence.keepsFiles = s.absence.isAllowed && s.absence.lapse == lapsed
	}
}

// isHeldByAbsent reports whether an absent session's hold is in the way of w.
func (l *lock) isHeldByAbsent(w waiter) bool {
	return slices.ContainsFunc(l.holders, func(h *hold) bool { return h.conflicts(w) && h.s.isAbsent() })
}

// fenceBlockers fences the sessions in the way of a file lock if all of them are absent, and reports whether it has.
func (t *Table) fenceBlockers(f *fileLocks, w *fileWait) bool {
	var absent []*session
	for _, h := range f.held {
		if !h.blocks(w.fileOwner, w.req.Lock) {
			continue
		}
		if !h.s.isAbsent() {
			return false
		}
		absent = append(absent, h.s)
	}
	for _, s := range absent {
		s.absence.needed = f.id
		t.fenceAbsent(s)
	}
	return len(absent) > 0
}
