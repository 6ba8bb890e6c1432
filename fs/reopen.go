package fs

import (
	"context"
	"slices"

	"dfs/lockserver"
)

// Unlinked files that are open, when a session ends. Who frees such a file asks the lock service whether it is open elsewhere, and that
// knows it from those who let the inode's lock go under a session that lives. So a server that goes on under another session
//
//   - takes the locks of all that is open here once, without waiting for an operation on it (claimOpen);
//   - is given time for that: others free what it had open at the second look at which nobody has it open (abandoned; the lists of
//     retired writers are left alone for a round, too).

// claimBatch is how many locks are asked for at once.
const claimBatch = 256

// claimOpen takes the locks of the inodes in use here. They are sticky: whoever wants one is told that the inode is open.
func (ss *session) claimOpen(ctx context.Context) {
	inos := slices.Concat(ss.s.handles.inodes(), ss.s.known.all())
	slices.Sort(inos)
	for batch := range slices.Chunk(slices.Compact(inos), claimBatch) { // a lock that is named twice is pinned once
		reqs, ids := make([]lockserver.Request, len(batch)), make([]lockserver.LockID, len(batch))
		for i, ino := range batch {
			ids[i] = lockserver.LockID(ino)
			reqs[i] = lockserver.Request{ID: ids[i], Mode: lockserver.Shared}
		}
		if err := ss.be.Clerk.Acquire(ctx, reqs...); err != nil {
			if ctx.Err() == nil {
				ss.s.log.Warn("taking the locks of open files again; those without a name may be freed", "err", err)
			}
			return
		}
		ss.be.Clerk.Unpin(ids...)
	}
}

// abandoned reports whether nobody has an unlinked inode open, now and when sweep looked last (left).
func (ss *session) abandoned(ctx context.Context, ino uint64, left map[uint64]bool) (bool, error) {
	open := false
	err := ss.do1(ctx, exclusive(ino), func(n *node) error {
		open = ss.openAnywhere(n)
		return nil
	})
	if err != nil || open {
		return false, err
	}
	ss.orph.left[ino] = true
	return left[ino], nil
}
