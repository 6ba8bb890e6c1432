package lockserver

import (
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/lockstate"
)

// A damaged directory can make a sound client ask for an inode that was never allocated. That lock cannot be granted:
// the session that later gets the inode's range holds it without asking. So the leader refuses the request.

func (r *reign) isUnallocated(now time.Time, id LockID) bool {
	if uint64(id) < r.nextInode || uint64(id) >= blockstore.InodeMax {
		return false
	}
	r.refresh(now, false) // its range may be new
	return uint64(id) >= r.nextInode
}

// refuseUnallocated queues the refusals for m, and returns the rest of m. The caller holds Server.mu.
func (st *serverStream) refuseUnallocated(now time.Time, m *ClientMsg) *ClientMsg {
	isUnallocated := func(a Request) bool { return st.r.isUnallocated(now, a.ID) }
	if !slices.ContainsFunc(m.Acquires, isUnallocated) {
		return m
	}
	isRefused := func(id LockID) bool { return uint64(id) >= st.r.nextInode && uint64(id) < blockstore.InodeMax }
	rest := *m
	rest.Acquires, rest.Away.Optional = nil, nil
	rest.Reads = slices.DeleteFunc(slices.Clone(m.Reads), func(f FirstRead) bool { return isRefused(f.ID) })
	for i, a := range m.Acquires {
		if isRefused(a.ID) {
			st.out.Away.Unallocated = append(st.out.Away.Unallocated, uint64(a.ID))
			continue
		}
		if m.Away.IsOptional(i) {
			rest.Away.SetOptional(len(rest.Acquires))
		}
		rest.Acquires = append(rest.Acquires, a)
	}
	return &rest
}

// unallocatedLocked ends the waits for the locks that the leader has refused.
func (c *SessionClerk) unallocatedLocked(inos []uint64) {
	for _, ino := range inos {
		l := c.table.find(LockID(ino))
		if l == nil {
			continue
		}
		for _, w := range l.waiters {
			w.finish(errors.New(errors.KindStale, "inode %d %w: it was never allocated", ino, lockstate.ErrNoInode))
		}
		l.asked, l.waiters = None, nil
		c.tidyLocked(l)
	}
}
