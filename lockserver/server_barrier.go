package lockserver

import (
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// Barrier returns once the log holds every operation that had returned in any session before the call, except those
// of fenced or absent sessions. No session stops writing meanwhile.
//
//  1. The leader sends a numbered Sync to each session, and again to a session that reconnects.
//  2. The session flushes what it has, and replies Synced with that number.
//  3. The leader waits until each session has replied, is absent or has ended in the log. A dead mount takes one lease.
//     A lapsed session that has returned gets no Sync: it flushes and ends by itself.
//  4. The leader proves that it still leads, so no other leader has admitted a session that it missed.
//
// Every session must support blockstore.FeatureSnapshots. If ctx ends first, the error names a session that has not
// replied. After KindNotLeader, call the new leader.
func (s *Server) Barrier(ctx context.Context) error {
	b, err := s.beginBarrier(func(*session, uint64) bool { return true })
	if err != nil {
		return err
	}
	if err := s.await(ctx, b, b.passed); err != nil {
		return err
	}
	if err := s.p.ProveLeadership(ctx); err != nil {
		return err
	}
	if blockstore.Epoch(s.p.Leadership().Term) != b.reign.epoch {
		return errNotLeader()
	}
	return nil
}

// barrier is one call of Barrier or Recall.
type barrier struct {
	reign   *reign
	number  uint64
	pending []*session
}

// passed reports whether the barrier need not wait for s any more. The caller holds Server.mu.
func (b *barrier) passed(s *session) bool { return s.over || s.isAbsent() || s.synced >= b.number }

// await waits until every session of the barrier is done. It calls done under Server.mu.
func (s *Server) await(ctx context.Context, b *barrier, done func(*session) bool) error {
	backoff := retry.Backoff{Min: time.Millisecond, Max: 20 * time.Millisecond}
	for {
		if !b.reign.do(func(time.Time) { b.pending = slices.DeleteFunc(b.pending, done) }) {
			return errNotLeader()
		}
		if len(b.pending) == 0 {
			return nil
		}
		if err := backoff.Wait(ctx); err != nil {
			return s.notFlushed(b.pending[0].id, err)
		}
	}
}

// beginBarrier sends a Sync to the sessions that enlist accepts. It calls enlist under Server.mu.
func (s *Server) beginBarrier(enlist func(s *session, number uint64) bool) (*barrier, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.reign
	if r == nil {
		return nil, errNotLeader()
	}
	r.lastBarrier++
	b := &barrier{reign: r, number: r.lastBarrier}
	for _, session := range r.table.sessions {
		if enlist(session, b.number) {
			b.pending = append(b.pending, session)
			session.syncWanted = b.number
		}
	}
	for _, st := range r.streams {
		st.requestSync()
	}
	return b, nil
}

// requestSync sends the Sync that the stream's session owes, if any. A clerk ignores messages until its claims are
// accepted, so the request waits for that. The caller holds Server.mu.
func (st *serverStream) requestSync() {
	if s := st.r.table.live(st.writer, st.number); s != nil && s.claims == nil && s.synced < s.syncWanted {
		st.out.Sync, st.out.Recall, st.out.EndGrants = s.syncWanted, s.owesRecall(), s.owesGrants()
		st.queued()
	}
}

// noteSynced records a session's reply, and restarts the wait for any later recall. The caller holds Server.mu.
func (st *serverStream) noteSynced(number uint64) {
	if s := st.r.table.live(st.writer, st.number); s != nil && number <= s.syncWanted {
		s.synced, s.recallDeadline = max(s.synced, number), time.Now().Add(recallWait)
	}
}

func (s *Server) notFlushed(id blockstore.WriterID, cause error) error {
	var writer blockstore.WriterInfo
	s.p.View(func(state *blockstore.State, _ uint64) { writer, _ = state.Writer(id) })
	return errors.New(errors.KindOf(cause), "session %d (%q) has not flushed its changes: %w", id, writer.Name, cause)
}
