package away

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/fileserver/mounting"
	"dfs/internal/base/hostfile/unsent"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/logindtest"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// In these tests SIGKILL stands for an empty battery.

// TestKillInADropout kills a mount with the default options 10 s after its link has gone, during a move of photos.
func TestKillInADropout(t *testing.T) {
	tier.Long(t)
	for name, isEncrypted := range map[string]bool{"plain": false, "encrypted": true} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(unsent.Variable, t.TempDir())
			s := &site{Cluster: testcluster.Start(t, testcluster.Options{Hosts: true, Encrypted: isEncrypted}), t: t}
			s.laptop = s.Mount()
			s.desktop = s.laptop
			photos := s.newPhotos("photos")
			letter, err := os.Create(s.laptop.Path("letter"))
			must(t, err)
			harness.WriteRandom(t, s.laptop.Path("film"), "film", 1, 32<<20) // the mount then has space in reserve
			s.laptop.Sync()
			s.CheckNoErrorLogged()

			restore := s.cutLink()
			battery := time.After(10 * time.Second)
			expect.Value(letter.WriteString("unsent"))
			photos.startMove()
			photos.awaitRisk()
			<-battery
			must(t, letter.Close())
			s.laptop.Kill()
			_ = photos.mv.Wait() // it fails, unless it has finished in time

			bundles := unsent.List(mounting.UnsentDirs())
			if len(bundles) != 1 {
				t.Fatalf("the mount has left %d bundles", len(bundles))
			}
			if showsNames := strings.Contains(expect.ReadFile(t, bundles[0].Path), "/letter"); showsNames == isEncrypted {
				t.Errorf("the bundle shows names: %v", showsNames)
			}
			restore()
			s.checkKept("letter")
			moved := slices.DeleteFunc(slices.Clone(photos.names), photos.isOnCard)
			t.Logf("%d photos were moved, and %d of them rescued", len(moved), photos.checkKept(moved))
		})
	}
}

// TestKillAfterTheLinkHasReturned reverses the changes that the provisional copy holds.
func TestKillAfterTheLinkHasReturned(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.SyncReachesMounts)
	s := startLaptop(t)
	syncfs := s.openForSync()
	s.writeSynced(s.laptop, "public", "text")
	restore := s.writeUnsent("letter")
	must(t, os.Chmod(s.laptop.Path("public"), 0o600))
	s.wantEIO(syncfs())
	s.awaitCopy()
	restore()
	must(t, os.Chmod(s.laptop.Path("public"), 0o644))
	must(t, os.Remove(s.laptop.Path("letter")))
	must(t, syncfs())
	s.laptop.Kill()
	expect.Names(t, os.Getenv(unsent.Variable))
	s.laptop.Start()
	if mode := expect.Value(os.Stat(s.laptop.Path("public"))).Mode(); mode != 0o644 {
		t.Errorf("the mode is %v", mode)
	}
}

// TestKillInASleep ends the mount as soon as it lets the machine sleep. Its link has gone only just before.
func TestKillInASleep(t *testing.T) {
	tier.Long(t)
	bus := logindtest.NewBus(t)
	bus.Start()
	logind := bus.StartLogind(logindtest.Grant)
	s := startLaptop(t)
	lock := logind.AwaitLock()
	restore := s.writeUnsent("letter")
	logind.Announce(true)
	logind.AwaitRelease(lock)
	s.laptop.Kill()
	if bundles := unsent.List(mounting.UnsentDirs()); len(bundles) != 1 {
		t.Fatalf("the mount has left %d bundles", len(bundles))
	}
	restore()
	s.checkKept("letter")
}
