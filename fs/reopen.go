package fs

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"
)

// Unlinked files that are open, when a session ends. Who frees such a file asks the lock service whether it is open elsewhere, and that
// knows it from those who let the inode's lock go under a session that lives. So a server that goes on under another session
//
//   - takes the locks of all that is open here once, without waiting for an operation on it (claimOpen);
//   - is given time for that: others free what it had open at the second look at which nobody has it open (abandoned; the lists of
//     retired writers are left alone for a round, too).

// claimsAtOnce is how many locks are waited for side by side.
const claimsAtOnce = 256

// claimOpen takes the locks of the inodes in use here. They are sticky: whoever wants one is told that the inode is open.
// None stays pinned while another is waited for: sessions of thin clients are among them, which come first in the lock order whatever their numbers.
func (ss *session) claimOpen(ctx context.Context) {
	var g errgroup.Group
	g.SetLimit(claimsAtOnce)
	for _, ino := range slices.Concat(ss.s.handles.inodes(), ss.s.known.all()) {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error {
			unpin, err := ss.pinShared(ctx, []uint64{ino})
			if err == nil {
				unpin()
			}
			return err
		})
	}
	if err := g.Wait(); err != nil && ctx.Err() == nil {
		ss.s.log.Warn("taking the locks of open files again; those without a name may be freed", "err", err)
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
