package release

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/testing/inotify"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// awaitLogLine waits for a line that has both texts.
func awaitLogLine(t *testing.T, log, first, second string) {
	t.Helper()
	harness.Eventually(t, time.Minute, first+" and "+second+" in "+log, func() bool {
		for line := range strings.Lines(harness.Tail(log, 200)) {
			if strings.Contains(line, first) && strings.Contains(line, second) {
				t.Log(line)
				return true
			}
		}
		return false
	})
}

// cannotAnnounce returns the sessions that dfs status names. They must cause no warning.
func cannotAnnounce(t *testing.T, c *harness.Cluster) []string {
	t.Helper()
	var s admin.Status
	must(t, json.Unmarshal([]byte(c.Run("status", "--check", "--json")), &s))
	for _, w := range s.Warnings {
		if strings.Contains(w.Cause, "older dfs") {
			t.Errorf("status warns: %s", w.Cause)
		}
	}
	return s.CannotAnnounce
}

// TestWatchersThroughAnUpgrade begins with the last release that has no feed. One mount stays on that release.
func TestWatchersThroughAnUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	release, current := binaryInTurn(t, harness.Release04), harness.Binary(t)
	c := startWith(t, release, 1)
	old := c.Mount()

	c.UseBinary(current)
	mustRefuse(t, c, []string{"watch", "-c", c.Addresses()}, "the leader runs a version", "upgrade")
	notified, writer := c.Mount("-o", "notify"), c.Mount()
	awaitLogLine(t, notified.Log, "inotify reports no changes", "upgrade")
	events := inotify.Recursive(t, notified.Dir)
	checkSharing(t, "before", old, notified, writer)
	if names := cannotAnnounce(t, c); len(names) > 0 {
		t.Errorf("with a released leader, status names %q", names)
	}
	c.CheckNoErrorLogged()

	restartAs(t, c, current, c.Nodes...)
	checkSharing(t, "after", old, notified, writer)
	awaitLogLine(t, notified.Log, old.Dir, "too old") // so it has subscribed
	log := filepath.Join(t.TempDir(), "watch")
	t.Cleanup(harness.StartProcess(t, log, current, "watch", "-c", c.Addresses()).Kill)
	awaitLogLine(t, log, "watching", "/")
	awaitLogLine(t, log, old.Dir, "too old")
	checkOnlyOldIsNamed(t, c, old)

	checkSharing(t, "watched", old, notified, writer)
	must(t, os.WriteFile(writer.Path("new"), filler, 0o644))
	events.Until(t, "CLOSE_WRITE new", time.Minute)
	awaitLogLine(t, log, "close-write", "/new")
	c.UseBinary(release)
	c.Run("write", "/thin") // its node announces for it
	c.UseBinary(current)
	events.Until(t, "CLOSE_WRITE thin", time.Minute)

	old.Unmount()
	harness.Eventually(t, time.Minute, "status to name no session", func() bool { return len(cannotAnnounce(t, c)) == 0 })
}

func checkOnlyOldIsNamed(t *testing.T, c *harness.Cluster, old *harness.Mount) {
	t.Helper()
	names := cannotAnnounce(t, c)
	if len(names) != 1 || !strings.Contains(names[0], old.Dir) {
		t.Fatalf("status names %q, want only %s", names, old.Dir)
	}
	for _, command := range [][]string{{"status"}, {"session", "ls"}} {
		code, out := c.Exit(append(command, c.Addresses())...)
		if code != 0 || strings.Count(out, "older dfs") != 1 || !strings.Contains(out, "\n"+names[0]+" runs an older dfs") {
			t.Errorf("dfs %s: exit code %d:\n%s", command, code, out)
		}
	}
}
