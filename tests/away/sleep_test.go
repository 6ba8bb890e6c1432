package away

import (
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/logindtest"
	"dfs/tests/support/testcluster"
)

// TestNoCallWaitsThroughASleep announces a sleep to a full and a thin mount whose links have gone. Nothing is suspended.
func TestNoCallWaitsThroughASleep(t *testing.T) {
	bus := logindtest.NewBus(t)
	bus.Start()
	logind := bus.StartLogind(logindtest.Grant)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Hosts: true})
	mounts := map[string]*harness.Mount{
		"full": c.Mount("--quorum-wait=0"),
		"thin": c.Mount("--quorum-wait=0", "--via", c.Addresses()),
	}
	locks := []logindtest.Lock{logind.AwaitLock(), logind.AwaitLock()}

	flocks, loggers := map[string]shell{}, map[string]shell{}
	for name, m := range mounts {
		expect.WriteFile(t, m.Path(name), "before\n")
		m.Sync()
		flock := startShell(t, `exec 3<"$0" 4<"$0" && flock 4 && echo opened && exec flock 3`, m.Path(name))
		harness.Eventually(t, patience, "flock to wait", func() bool {
			return strings.Contains(expect.ReadFile(t, flock.log), "opened") && harness.WaitsInFUSE(flock.PID())
		})
		flocks[name] = flock
	}
	c.CheckNoErrorLogged()
	defer c.Network.Heal()
	for name, m := range mounts {
		c.Cut(m.Host, c.Nodes[0].Host)
		loggers[name] = startShell(t, `while echo line >>"$0"; do echo logged; sleep 0.1; done`, m.Path(name))
	}

	logind.Announce(true)
	for name := range mounts {
		flocks[name].endsWith(t, "No locks available")
		loggers[name].endsWith(t, "Input/output error")
	}
	for _, lock := range locks {
		logind.AwaitRelease(lock)
	}

	logind.Announce(false)
	for range mounts {
		logind.AwaitLock()
	}
	c.Network.Heal()
	mounts["full"].Sync()
	for name := range mounts {
		logged := strings.Count(expect.ReadFile(t, loggers[name].log), "logged")
		for _, reader := range mounts {
			expect.Content(t, reader.Path(name), "before\n"+strings.Repeat("line\n", logged))
		}
	}
}

// shell is a running script.
type shell struct {
	*harness.Process
	log string
}

// startShell runs a script with path as its $0.
func startShell(t *testing.T, script, path string) shell {
	log := filepath.Join(t.TempDir(), "output")
	return shell{harness.StartProcess(t, log, "env", "LC_ALL=C", "bash", "-c", script, path), log}
}

func (s shell) endsWith(t *testing.T, message string) {
	t.Helper()
	if !s.Wait(patience) {
		t.Fatalf("a call still waits; want %q", message)
	}
	expect.Contains(t, expect.ReadFile(t, s.log), message)
}
