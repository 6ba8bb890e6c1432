package sim

import (
	"cmp"
	"fmt"
	"testing"

	"dfs/internal/vocab/quota"
)

// TestNothingEscapesAQuotaWalk moves unlabelled inodes into a new directory, which no walk will list. Then the leader
// dies, and its successor has to count.
func TestNothingEscapesAQuotaWalk(t *testing.T) {
	const many = 300 // more than one page of a listing
	script(t, func(w *world, m *mount) {
		q := &quotaRun{w: w, quotaCounts: new(quotaCounts)}
		defer w.operator.disconnect()
		files, _, ctx := m.now()
		err := q.prepare(ctx, files)
		for i := 0; i < many && err == nil; i++ {
			_, err = files.Mknod(ctx, nobody, q.dirs[15], fmt.Sprint(i), 0o666, 0)
		}
		if err != nil {
			w.fail("%v", err)
			return
		}
		top, in := q.dirs[2], q.dirs[3]
		old, oldErr := files.Mknod(ctx, nobody, in, "file", 0o666, 0)
		setErr := files.SetQuota(ctx, top, quota.Amount{Files: 2})
		fresh, freshErr := files.Mkdir(ctx, nobody, top, "fresh", 0o777)
		renameErr := cmp.Or(files.Rename(ctx, nobody, in, "d7", fresh.Attr.Ino, "d7", 0), files.SyncAll(ctx))
		_, linkErr := files.Link(ctx, nobody, old.Attr.Ino, fresh.Attr.Ino, "file")
		err = cmp.Or(oldErr, setErr, freshErr, renameErr, linkErr, files.Unlink(ctx, nobody, in, "file"), files.SyncAll(ctx))
		if err != nil || !q.ledger().Counting(uint64(top)) {
			w.fail("the changes failed, or came after the walk: %v", err)
		}
		leader, _ := w.leader()
		leader.crash(0, true)
		q.awaitWalks()
		if got, want := q.ledger().Used()[uint64(top)].Files, int64(many+len(q.dirs)/2+2); got != want {
			w.fail("the quota counts %d files, want %d", got, want)
		}
		w.restart(leader, 0)
		q.checkAtRest()
	})
}
