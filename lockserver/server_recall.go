package lockserver

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/blockstore"
)

// recallWait is how long a session has to answer a recall. A silent session delays other writers only once, because the
// time counts from the first recall that the session has not answered.
const recallWait = 3 * time.Second

// Recall asks every session that has reserved blocks to flush, and to return the blocks that it has not used. It is a
// Barrier that stops waiting for a silent session. Such a session keeps its blocks until it answers or ends.
func (s *Server) Recall(ctx context.Context) error {
	reserving := map[blockstore.WriterID]bool{}
	s.p.View(func(state *blockstore.State, _ uint64) {
		for _, w := range state.Writers() {
			reserving[w.ID] = w.Reserved > 0
		}
	})
	return s.recall(ctx, func(session *session, number uint64) bool {
		if !reserving[session.id] {
			return false
		}
		if !session.owesRecall() {
			session.recallDeadline = time.Now().Add(recallWait)
		}
		session.recallWanted = number
		return true
	})
}

// RecallFrom is a Recall from the given writers, for which all other sessions flush too.
func (s *Server) RecallFrom(ctx context.Context, writers map[uint64]bool) error {
	return s.recall(ctx, func(session *session, number uint64) bool {
		recalled := writers[uint64(session.id)]
		if session.synced >= session.syncWanted || recalled && !session.owesRecall() {
			session.recallDeadline = time.Now().Add(recallWait)
		}
		if recalled {
			session.recallWanted = number
		}
		return true
	})
}

func (s *Server) recall(ctx context.Context, enlist func(*session, uint64) bool) error {
	b, err := s.beginBarrier(enlist)
	if err != nil {
		return err
	}
	return s.await(ctx, b, func(session *session) bool {
		return b.passed(session) || time.Now().After(session.recallDeadline)
	})
}

func (s *session) owesRecall() bool { return s.synced < s.recallWanted }

// RecallGrants asks sessions to end their grants of pool slots, and does not wait. A session that has not answered
// within RevokeTimeout is fenced, which ends its grants too. Repeating an open recall does not extend that time.
// For an absent session, the time begins at its return.
func (s *Server) RecallGrants(writers []blockstore.WriterID) error {
	_, err := s.beginBarrier(func(session *session, number uint64) bool {
		if session.owesGrants() || !slices.Contains(writers, session.id) {
			return false
		}
		session.grantsWanted, session.grantsRecalled = number, time.Now()
		return true
	})
	return err
}

func (s *session) owesGrants() bool { return s.synced < s.grantsWanted }

func (t *Table) enforceGrantRecall(now time.Time, s *session) {
	if limit := t.o.RevokeTimeout; s.owesGrants() && !s.over && !s.isAbsent() && now.Sub(s.grantsRecalled) >= limit {
		t.doom(s, fmt.Sprintf("session %d %q did not return its pool slots within %v", s.id, s.label.name, limit))
	}
}
