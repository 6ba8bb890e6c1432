package lockserver

import (
	"cmp"
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/vocab/away"
)

// FenceAbsent implements away.Fencer. It calls need.Choose with nothing locked.
func (s *Server) FenceAbsent(ctx context.Context, need away.Need) (bool, error) {
	r, absent := s.absentWriters()
	if r == nil {
		return false, errNotLeader()
	}
	if len(absent) == 0 {
		return false, nil
	}
	chosen := need.Choose(absent)
	if len(chosen) == 0 {
		return false, nil
	}
	fences := &barrier{reign: r}
	r.do(func(time.Time) {
		for _, writer := range chosen {
			session := r.table.sessions[blockstore.WriterID(writer)]
			if session == nil || !session.isAbsent() {
				continue
			}
			if !session.fencing {
				r.log.Info(neededMessage, "session", writer, "need", need.Of)
				r.table.fenceAbsent(session)
			}
			fences.pending = append(fences.pending, session)
		}
	})
	return true, s.await(ctx, fences, func(session *session) bool { return session.over })
}

// absentWriters lists the absent sessions in the order in which a need takes them. Those that are being fenced anyway
// come first. The reign is nil unless this node leads.
func (s *Server) absentWriters() (r *reign, writers []uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reign == nil || s.reign.table.absent == 0 {
		return s.reign, nil
	}
	var absent []*session
	for _, session := range s.reign.table.sessions {
		if session.isAbsent() && !session.over {
			absent = append(absent, session)
		}
	}
	since := func(session *session) time.Time {
		if session.fencing {
			return time.Time{}
		}
		return session.absence.since
	}
	slices.SortFunc(absent, func(a, b *session) int { return cmp.Or(since(a).Compare(since(b)), cmp.Compare(a.id, b.id)) })
	for _, session := range absent {
		writers = append(writers, uint64(session.id))
	}
	return s.reign, writers
}
