package lockserver

import (
	"cmp"
	"context"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/loglimit"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/lockstate"
)

// evictPoll is how often an eviction checks whether the session is gone.
const evictPoll = 50 * time.Millisecond

// Inspector is the operator's access to a Server. Its methods fail with KindNotLeader on other nodes than the leader.
// They copy from memory, and send and propose nothing.
type Inspector struct{ s *Server }

// Inspector returns the operator's access to s.
func (s *Server) Inspector() Inspector { return Inspector{s} }

func (i Inspector) view(f func(*reign)) error {
	i.s.mu.Lock()
	defer i.s.mu.Unlock()
	if i.s.reign == nil {
		return errNotLeader()
	}
	f(i.s.reign)
	return nil
}

// Sessions lists the sessions whose id is above after, by ascending id.
func (i Inspector) Sessions(after uint64) (list []lockstate.Session, err error) {
	err = i.view(func(r *reign) { list = r.table.listSessions(time.Now(), blockstore.WriterID(after)) })
	slices.SortFunc(list, func(a, b lockstate.Session) int { return cmp.Compare(a.ID, b.ID) })
	return list, err
}

// Locks lists the locks without their paths.
func (i Inspector) Locks() (locks *lockstate.Locks, err error) {
	err = i.view(func(r *reign) { locks = r.table.listLocks(time.Now()) })
	return locks, err
}

// Entries returns where sessions say that they saw the inodes. The entries are not verified.
func (i Inspector) Entries(inodes []uint64) (map[uint64]lockstate.Entry, error) {
	entries := map[uint64]lockstate.Entry{}
	return entries, i.view(func(r *reign) {
		for _, ino := range inodes {
			if e, ok := r.table.entries[ino]; ok {
				entries[ino] = e
			}
		}
	})
}

// Evict ends a session, and returns when its locks are free. The client is told who did it.
//
// The fence follows the end of the lease. A fence before that would be unsafe: a new leader would not know the
// session, and would grant its locks while it may still reply from its caches. So an eviction does not outlast a
// leader change (KindUnavailable), and must then be repeated. It does outlast ctx.
func (i Inspector) Evict(ctx context.Context, id uint64, by string) error {
	writer := blockstore.WriterID(id)
	var evicting *reign
	if err := i.view(func(r *reign) {
		if s := r.table.sessions[writer]; s != nil {
			evicting = r
			r.log.WarnContext(loglimit.Exempt(ctx), "evicting a session", "session", id, "name", s.label.name, "by", by)
			r.table.End(writer, "the session was evicted by "+by)
			r.flush()
		}
	}); err != nil {
		return err
	}
	if evicting == nil {
		return errors.New(errors.KindNotExist, "there is no session %d; dfs session ls lists them", id)
	}
	for {
		var same, present bool
		if i.view(func(r *reign) { same, present = r == evicting, r.table.Has(writer) }) != nil || !same {
			return errors.New(errors.KindUnavailable, "the leader changed during the eviction of session %d: repeat the command", id)
		}
		if !present {
			return nil
		}
		if err := retry.Sleep(ctx, evictPoll); err != nil {
			return errors.New(errors.KindOf(err), "session %d is still being evicted: %w", id, err)
		}
	}
}
