package watch

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestFaultsInABurst stops and kills the parts of the replay while it has work.
func TestFaultsInABurst(t *testing.T) {
	tier.Long(t)
	p := startPair(t, harness.Options{TLS: true})
	t.Run("helperkilled", func(t *testing.T) { p.testHelperFault(t, syscall.SIGKILL) })
	t.Run("helperstopped", func(t *testing.T) { p.testHelperFault(t, syscall.SIGSTOP) })
	t.Run("unmount", p.testUnmountInABurst)
	t.Run("hungunmount", p.testUnmountWithStoppedHelper)
	t.Run("mountkilled", p.testMountKilled)
	t.Run("leader", p.testLeaderKilled)
	p.notified.Unmount()
	p.writer.Unmount()
	p.Check()
}

const burstFiles = 500

// beginBurst returns when the replay of many changes is under way.
func (p pair) beginBurst(t *testing.T) (s story, helper int) {
	s = p.newStory(t, "")
	helper = helperOf(t, p.notified)
	s.beforeReplay(func() { s.run(fmt.Sprintf("seq 0 %d | xargs touch", burstFiles)) })
	s.Until(t, "CREATE 0", patience)
	return s, helper
}

func (p pair) testHelperFault(t *testing.T, signal syscall.Signal) {
	s, helper := p.beginBurst(t)
	must(t, syscall.Kill(helper, signal))
	must(t, os.Symlink("the mount works", s.path("own")))
	created := map[string]bool{}
	for _, e := range s.events() {
		if e.Kind == "CREATE" {
			created[e.Path] = true
		}
	}
	if len(created) != burstFiles+1 {
		t.Errorf("%d of %d files have their event", len(created), burstFiles+1)
	}
}

func (p pair) testUnmountInABurst(t *testing.T) {
	p.beginBurst(t)
	if out, err := exec.Command("umount", "--internal-only", p.notified.Dir).CombinedOutput(); err != nil {
		t.Fatalf("umount: %v: %s", err, out)
	}
	p.notified.Process().Wait(patience)
	p.notified.Start()
}

func (p pair) testUnmountWithStoppedHelper(t *testing.T) {
	_, helper := p.beginBurst(t)
	must(t, syscall.Kill(helper, syscall.SIGSTOP))
	p.notified.Unmount()
	awaitEnd(t, helper)
	p.notified.Start()
}

func (p pair) testMountKilled(t *testing.T) {
	_, helper := p.beginBurst(t)
	must(t, syscall.Kill(helper, syscall.SIGSTOP))
	p.notified.Kill()
	awaitEnd(t, helper)
	p.notified.Start()
}

func awaitEnd(t *testing.T, pid int) {
	harness.Eventually(t, patience, "the end of the helper", func() bool {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return len(line) == 0
	})
}

func (p pair) testLeaderKilled(t *testing.T) {
	leader := p.WaitLeader()
	s, _ := p.beginBurst(t)
	leader.Kill()
	harness.Eventually(t, patience, "a warning", func() bool { return p.warnings(t, "the leader has changed") > 0 })
	p.writer.Sync()
	s.events()
	s.run("echo text >later")
	s.expect("CREATE later", "MODIFY later", "CLOSE_WRITE later")
	leader.Start()
	p.WaitReady()
}
