package partition

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// TestThinLocksOutlastACutLink: an idle and a busy thin mount keep their locks through a gap of almost a lease.
func TestThinLocksOutlastACutLink(t *testing.T) {
	tier.Long(t)
	const gap = 9 * time.Second
	c := testcluster.Start(t, testcluster.Options{Hosts: true, NoPool: true, Mounts: 3, MountFlags: []string{"-o", "via"}})
	rival := c.Mounts[2]
	lock := func(m *harness.Mount, name string) (*os.File, error) {
		f, err := os.OpenFile(m.Path(name), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
		must(t, err)
		t.Cleanup(func() { _ = f.Close() })
		return f, syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	}
	wantLocked := func(when string) {
		for _, name := range []string{"idle", "busy"} {
			if _, err := lock(rival, name); !errors.Is(err, syscall.EWOULDBLOCK) {
				t.Errorf("the rival's lock of %s, %s the gap: %v", name, when, err)
			}
		}
	}
	idle, err := lock(c.Mounts[0], "idle")
	must(t, err)
	busy, err := lock(c.Mounts[1], "busy")
	must(t, err)
	var nodes []*harness.Host
	for _, n := range c.Nodes {
		nodes = append(nodes, n.Host)
	}
	c.CheckNoErrorLogged()

	var want strings.Builder
	for round := range 2 { // a mount may find its node again by chance
		healed, written := make(chan struct{}), make(chan error, 1)
		go func() { written <- appendUntil(busy, &want, healed) }()
		c.Network.Cut([]*harness.Host{c.Mounts[0].Host, c.Mounts[1].Host}, nodes)
		time.Sleep(gap)
		wantLocked("in")
		c.Network.Heal()
		close(healed)
		must(t, <-written)
		_, err = fmt.Fprintln(idle, round)
		must(t, err)
		wantLocked("after")
	}
	for name, want := range map[string]string{"idle": "0\n1\n", "busy": want.String()} {
		if got, err := os.ReadFile(rival.Path(name)); err != nil || string(got) != want {
			t.Errorf("%s holds %q, %v; want %q", name, got, err, want)
		}
	}
	must(t, idle.Close())
	harness.Eventually(t, 10*time.Second, "the rival's lock of the closed file", func() bool {
		_, err := lock(rival, "idle")
		return err == nil
	})
}

// appendUntil appends distinct lines to f and to written. It appends the last one after stop is closed.
func appendUntil(f *os.File, written *strings.Builder, stop <-chan struct{}) error {
	for last := false; !last; {
		select {
		case <-stop:
			last = true
		default:
		}
		line := fmt.Sprintln(written.Len())
		if _, err := f.WriteString(line); err != nil {
			return err
		}
		written.WriteString(line)
	}
	return nil
}
