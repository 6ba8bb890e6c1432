package fs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/lockserver"
)

// TestDrainAwaitsThinRelease: a thin mount sends its Release only after the reply to its Flush, and only for the last close.
func TestDrainAwaitsThinRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newWorld(t, 1<<16).mount(Options{})
		ino, _ := m.create(RootIno, "f")
		h, _, err := m.Open(ctx, root, ino, syscall.O_RDWR)
		m.must(err)
		drain := func() time.Duration {
			began := time.Now()
			m.DrainCloses(ctx, lockserver.LockID(ino))
			return time.Since(began)
		}
		m.must(m.setLock(h, FileLock{Owner: 7, Type: LockWrite, Flock: true}))
		if took := drain(); took > 0 {
			t.Errorf("without a close: %v", took)
		}
		m.must(m.Flush(ctx, h, 1))
		if first, second := drain(), drain(); first < thinReleaseWait || first > 2*thinReleaseWait || second > 0 {
			t.Errorf("after the close of a duplicate: %v, and then %v", first, second)
		}
		m.must(m.Flush(ctx, h, 1))
		const trip = thinReleaseWait / 10
		time.AfterFunc(trip, func() { m.must(m.Release(ctx, h)) })
		if took := drain(); took < trip || took > 2*trip {
			t.Errorf("after the last close: %v", took)
		}
	})
}
