package command

import (
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// The last node that runs has a thin client's change in flight, which no majority will confirm.
func TestStopWithoutMajority(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Args: []string{"--allow-ids", "all"}})
	last := c.Nodes[0]
	copying := harness.StartProcess(t, t.TempDir()+"/log", "/bin/sh", "-c",
		`truncate -s 1G "$2" && exec "$0" write "$1" /f <"$2"`, harness.Binary(t), last.Address, t.TempDir()+"/zeros")
	defer copying.Kill()
	harness.Eventually(t, time.Minute, "the first writes", func() bool { return c.StatusOf(last).Applied > 40 })
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	start := time.Now()
	last.Process().Signal(syscall.SIGTERM)
	if !last.Process().Wait(15*time.Second) || last.Process().ExitCode() != 0 {
		t.Fatalf("no clean stop after %v:\n%s", time.Since(start), harness.Tail(last.Log, 10))
	}
	t.Logf("the stop took %v", time.Since(start))
}
