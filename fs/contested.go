package fs

import (
	"context"
	"time"

	"dfs/internal/base/progress"
	"dfs/wal"
)

// The revoke of a directory waits for all records up to its last change, and so for the contents of the files that
// were created in it. A far mount makes files much faster than its link carries them. While it takes turns with another
// writer, it therefore flushes after a few changes, which cross the link in about one round trip.
const (
	contestedChangesMax = 16
	contestedFor        = time.Second // after another writer has taken the lock
)

// paceCreate precedes a create in dir. The caller holds no inode's lock.
func (ss *session) paceCreate(ctx context.Context, dir uint64) error {
	if !progress.IsFar(ss.s.opts.Link) {
		return nil
	}
	n := ss.nodes.get(dir)
	defer ss.nodes.put(n)
	changes := n.hints.changes.Load()
	if changes == 0 || changes%contestedChangesMax != 0 || !n.hints.isContested() {
		return nil
	}
	return ss.flush(ctx, wal.Gen(n.lastGen.Load()))
}
