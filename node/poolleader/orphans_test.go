package poolleader_test

import (
	"bytes"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/tier"
)

// leaveScratchFiles has the laptop fenced while it has unlinked files open, and outlasts the collector's grace period.
func (l *laptop) leaveScratchFiles(count, size int) {
	s, ctx := l.site, l.site.t.Context()
	for range count {
		_, h, _, err := l.Create(ctx, nil, fs.RootIno, "scratch", 0o644, syscall.O_RDWR)
		s.must(err)
		_, err = l.Write(ctx, h, bytes.Repeat([]byte{1}, size), 0, fs.WriteOptions{})
		s.must(err)
		s.must(l.Unlink(ctx, nil, fs.RootIno, "scratch"))
	}
	s.must(l.SyncAll(ctx))
	l.setCut(true)
	time.Sleep(15 * time.Second)
	s.must(s.write("beside them", 0))
	l.wantFenced(true, "a change to its directory")
	time.Sleep(70 * time.Second)
	var retired []blockstore.WriterID
	s.nodes[s.leader()].Replica().View(func(state *blockstore.State, _ uint64) { retired = state.Retired() })
	if len(retired) != 1 || retired[0] != l.session.Writer {
		s.t.Fatalf("the orphan lists of %v are left, want that of %d", retired, l.session.Writer)
	}
}

func TestKeptOrphansYieldToAFullStore(t *testing.T) {
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.withLaptop(16, func(l *laptop) {
			l.leaveScratchFiles(100, smallFile) // 900 of 2,048 blocks
			s.must(s.writeSmallFiles("small", 160*smallFile))
		})
	})
}

func TestKeptOrphansYieldToAFullPool(t *testing.T) {
	tier.Slow(t)
	run(t, []int{30, 30}, func(s *site, _ map[string]*simdisk.Disk) {
		s.withLaptop(16, func(l *laptop) {
			l.leaveScratchFiles(1, 20*mib)
			s.must(s.write("large", 20*mib))
		})
	})
}
