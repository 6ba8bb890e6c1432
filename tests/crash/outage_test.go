package crash

import (
	"errors"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// TestQueriesFailFastInOutage: with the majority down, only the first wait runs in full. Both kinds of mount then
// fail queries at once, end at once if they are idle, and answer again when the cluster is back.
func TestQueriesFailFastInOutage(t *testing.T) {
	tier.Long(t)
	const wait = 8 * time.Second // also bounds each call before the outage, and a mount may take 2 s to end
	c := startCluster(t)
	c.WaitReady()
	own := []string{"--quorum-wait", wait.String(), "--lease", "3s"}
	thin := []string{"--quorum-wait", wait.String(), "-o", "via"}
	mounts := []*harness.Mount{c.Mount(own...), c.Mount(thin...), c.Mount(own...), c.Mount(thin...)}
	staying, leaving := mounts[:2], mounts[2:]
	for _, m := range mounts {
		expect.NoError(t, os.WriteFile(m.Path("f"), []byte("x"), 0o644))
		m.Sync()
	}
	gone := c.Followers()
	for _, n := range gone {
		n.Kill()
	}
	var first []*returned
	for _, m := range mounts {
		first = append(first, beside(func() error { return statUntilItFails(m.Path("f")) }))
	}
	for _, r := range first {
		if err := r.wait(t, "a wait to run out"); !errors.Is(err, unix.EIO) {
			t.Fatalf("stat without a majority: %v, want EIO", err)
		}
	}

	for _, m := range staying {
		began := time.Now()
		for what, err := range map[string]error{
			"statfs": unix.Statfs(m.Dir, new(unix.Statfs_t)),
			"stat":   unix.Stat(m.Dir, new(unix.Stat_t)),
			"lookup": unix.Access(m.Path("other"), unix.F_OK),
		} {
			if !errors.Is(err, unix.EIO) {
				t.Errorf("%s: %v, want EIO", what, err)
			}
		}
		if took := time.Since(began); took >= wait {
			t.Errorf("queries of %s waited again: %v", m.Dir, took)
		}
	}
	for _, m := range leaving {
		expect.NoError(t, unix.Unmount(m.Dir, 0))
		if !m.Process().Wait(wait) || m.Process().ExitCode() != 0 {
			t.Errorf("an idle mount did not end at once and without an error:\n%s", harness.Tail(m.Log, 5))
		}
	}

	for _, n := range gone {
		n.Start()
	}
	for _, m := range staying {
		harness.Eventually(t, time.Minute, "an answer of "+m.Dir, func() bool { return unix.Stat(m.Path("f"), new(unix.Stat_t)) == nil })
	}
}

// statUntilItFails outlasts the lease, under which stat is answered from caches.
func statUntilItFails(path string) error {
	for {
		if err := unix.Stat(path, new(unix.Stat_t)); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}
