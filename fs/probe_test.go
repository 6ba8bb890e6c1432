package fs

import (
	"syscall"
	"testing"
	"time"

	"dfs/internal/vocab/feed"
	"dfs/lockserver"
)

func TestProbeFindLeavesTheLockWithTheWriter(t *testing.T) {
	withNotices(t, func(w *world, m *mount, ino Ino, _ Handle) {
		gone := m.mustEntry(m.Mkdir(ctx, root, RootIno, "d", 0o755))
		m.must(m.Rmdir(ctx, root, RootIno, "d"))
		p := w.mount(Options{})
		for at, want := range map[entryAt]Ino{{1, "f"}: ino, {1, "d"}: 0, {uint64(gone), "f"}: 0} {
			if got, err := p.ProbeName(ctx, at.place()); got != want || err != nil {
				m.t.Errorf("%v: got %d, %v, want %d", at, got, err, want)
			}
		}
		if m.clerk.Held(lockserver.LockID(ino)) != lockserver.Exclusive {
			m.t.Error("the writer has lost its lock")
		}
	})
}

func TestProbeStatDelaysOtherServersUntilItsReplyIsApplied(t *testing.T) {
	withNotices(t, func(w *world, m *mount, ino Ino, h Handle) {
		m.write(h, "data", 0)
		p := w.mount(Options{Invalidator: &sizeKernel{}})
		const starved = 500 * time.Millisecond
		a, err := p.ProbeAttr(starvedFor(starved), feed.AttrQuery{Ino: uint64(ino)})
		m.must(err)
		start := time.Now()
		m.write(h, "more", 4)
		if a.Size != 4 || time.Since(start) < starved {
			m.t.Errorf("the size was %d, and the writer has waited for %v", a.Size, time.Since(start))
		}
		m.must(m.Release(ctx, h))
		m.must(m.Unlink(ctx, root, RootIno, "f"))
		_, err = p.ProbeAttr(ctx, feed.AttrQuery{Ino: uint64(ino)})
		want(m.t, "a removed file", err, syscall.ESTALE)
	})
}
