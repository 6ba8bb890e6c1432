package away

import (
	"bytes"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fileserver/mounting"
	"dfs/fuse"
	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// These tests call syncfs(2), which sends the same request as sync(2) but does not wait for the mounts of other tests.

// openForSync returns a function that calls syncfs(2) on the laptop's mount.
func (s *site) openForSync() (syncfs func() error) {
	root, err := os.Open(s.laptop.Dir)
	must(s.t, err)
	s.t.Cleanup(func() { _ = root.Close() })
	return func() error { return unix.Syncfs(int(root.Fd())) }
}

func (s *site) wantEIO(err error) {
	s.t.Helper()
	if err != unix.EIO {
		s.t.Fatalf("the error is %v, want EIO", err)
	}
}

func TestSyncWithoutTheLink(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	s := startLaptop(t, "--quorum-wait=0")
	syncfs := s.openForSync()
	restore := s.writeUnsent("letter")
	began := time.Now()
	s.wantEIO(syncfs())
	t.Logf("syncfs has failed after %v", time.Since(began))
	s.laptop.Kill()
	bundles := unsent.List(mounting.UnsentDirs())
	if len(bundles) != 1 {
		t.Fatalf("the mount has left %d bundles", len(bundles))
	}
	expect.Contains(t, expect.ReadFile(t, bundles[0].Path), "/letter")
	restore()
	s.checkKept("letter")
}

func TestSyncRemovesItsCopyOnceSent(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	s := startLaptop(t)
	syncfs := s.openForSync()
	restore := s.writeUnsent("letter")
	s.wantEIO(syncfs())
	s.awaitCopy()
	restore()
	harness.Eventually(t, patience, "the copy to go", func() bool { return len(unsent.List(mounting.UnsentDirs())) == 0 })
	must(t, syncfs())

	s.cutLink()
	must(t, syncfs()) // nothing is dirty
}

func TestSyncReportsEarlierLoss(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	t.Setenv(unsent.Variable, t.TempDir())
	s := startSite(t)
	syncfs := s.openForSync()
	restore := s.writeUnsent("letter")
	s.writeSynced(s.desktop, "letter", "rival")
	restore()
	harness.Eventually(t, patience, "the rescue", func() bool { return len(s.rescued("0", "letter")) > 0 })
	must(t, unix.Mount("", s.laptop.Dir, "", unix.MS_REMOUNT, "")) // like sync(2), it syncs and ignores the result
	s.wantEIO(syncfs())
	must(t, syncfs())
}

// TestSyncCoversMappings kills the mount after the sync, while the mapping is still there.
func TestSyncCoversMappings(t *testing.T) {
	tier.Long(t)
	const size = 1 << 20
	want := bytes.Repeat([]byte("m"), size)
	for name, sync := range map[string]func(s *site) error{
		"fsync of the root":       func(s *site) error { return harness.SyncPath(s.laptop.Dir) },
		"the flush of dfs umount": func(s *site) error { return fuse.Sync(s.laptop.Dir) },
		"syncfs": func(s *site) error {
			machine.Need(s.t, machine.SyncReachesMounts)
			return s.openForSync()()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startLaptop(t)
			s.writeSynced(s.laptop, "mapped", string(make([]byte, size)))
			fd, err := unix.Open(s.laptop.Path("mapped"), unix.O_RDWR|unix.O_CLOEXEC, 0)
			must(t, err)
			mapping, err := unix.Mmap(fd, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			must(t, err)
			defer func() { must(t, unix.Munmap(mapping)) }()
			must(t, unix.Close(fd))
			copy(mapping, want)
			must(t, sync(s))
			s.laptop.Kill()
			if got, err := s.Try("read", "/mapped"); err != nil || got != string(want) {
				t.Errorf("%d of %d bytes are left (error: %v)", bytes.Count([]byte(got), want[:1]), size, err)
			}
		})
	}
}

// TestSyncOfMappingWithoutTheLink: the kernel waits for the write-back before it sends the sync.
func TestSyncOfMappingWithoutTheLink(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	s := startLaptop(t)
	syncfs := s.openForSync()
	s.writeSynced(s.laptop, "mapped", "old")
	fd, err := unix.Open(s.laptop.Path("mapped"), unix.O_RDWR|unix.O_CLOEXEC, 0)
	must(t, err)
	mapping, err := unix.Mmap(fd, 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	defer func() { must(t, unix.Munmap(mapping)) }()
	must(t, unix.Close(fd))
	copy(mapping, "new")
	restore := s.cutLink()
	s.awaitSession(lockstate.Absent)
	began := time.Now()
	err = syncfs()
	took := time.Since(began)
	restore()
	s.wantEIO(err)
	t.Logf("syncfs has failed after %v", took)
	if took > patience {
		t.Error("syncfs has waited out the quorum wait")
	}
	harness.Eventually(t, patience, "a sync to succeed", func() bool { return syncfs() == nil })
	if got := s.Run("read", "/mapped"); got != "new" {
		t.Errorf("the file holds %q", got)
	}
}
