package fs

import (
	"fmt"
	"testing"
	"testing/synctest"

	"dfs/lockserver"
	"dfs/tests/support/fstest"
)

func TestANewSessionNeedsOneTripForTheRootFromAfar(t *testing.T) {
	for _, files := range []int{3, 250} { // so many names need buckets
		t.Run(fmt.Sprint(files, " files"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testFirstListing(t, files) })
		})
	}
}

func testFirstListing(t *testing.T, files int) {
	w := newWorld(t, 1<<20)
	creator := w.mount(Options{})
	creator.addFiles(RootIno, files)
	creator.must(creator.SyncAll(ctx))
	fileSystem := creator.cur.Load().fileSystem
	creator.clerk.End(nil)
	w.backend = func(m *mount) Backend {
		return Backend{fstest.ThroughRead(delayedStore{m.store}), delayedClerk{m.clerk}, m.log}
	}

	var m *mount
	wantTripsAtMost(t, 1, "the superblock and the root's names", func() {
		m = w.mount(Options{NoAtime: true})
		if got := len(m.names(RootIno)); got != files {
			t.Errorf("%d names are listed, want %d", got, files)
		}
	})
	if got := m.cur.Load().fileSystem; got != fileSystem {
		t.Errorf("the session has read the UUID %x, want %x", got, fileSystem)
	}
	if mode := m.clerk.Held(lockserver.LockID(RootIno)); mode != lockserver.Shared {
		t.Errorf("the root is locked in mode %d, want shared", mode)
	}
}
