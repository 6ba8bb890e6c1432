package fs

import (
	"context"
	"slices"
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
	for batch := range slices.Chunk(inos, claimBatch) {
		unpin, err := ss.pinShared(ctx, batch)
		if err != nil {
			if ctx.Err() == nil {
				ss.s.log.Warn("taking the locks of open files again; those without a name may be freed", "err", err)
			}
			return
		}
		unpin()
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
