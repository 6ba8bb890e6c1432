package watch

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/inotify"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// subscribedMessage is in the log of a mount that has found a watch.
const subscribedMessage = "a program watches this mount"

// TestMountOfABox gives no mount the option notify.
func TestMountOfABox(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	c := harness.Start(t, harness.Options{Nodes: 1, TLS: true})
	onBox := []string{"--config", c.Nodes[0].Config}
	desk := c.Mount()
	p := pair{c, desk, c.Mount(onBox...)}
	declined := c.Mount(append(onBox, "-o", "notify=false")...)
	for _, m := range []*harness.Mount{desk, declined} {
		watcher := inotify.New(t)
		must(t, watcher.Add(m.Dir, "."))
		defer watcher.Close()
	}

	t.Run("unwatched", func(t *testing.T) {
		if revokes := p.revokesAfterListing(t, p.notified, "inbox", createSlowly); revokes > extraRevokesMax {
			t.Errorf("%d revokes for %d creates", revokes, slowChanges)
		}
		if p.warnings(t, subscribedMessage) > 0 || findHelper(p.notified) != 0 {
			t.Error("the mount has subscribed, or runs a helper")
		}
	})
	t.Run("watched", func(t *testing.T) {
		watcher := inotify.New(t)
		must(t, watcher.Add(p.notified.Path("inbox"), "."))
		harness.Eventually(t, patience, "the subscription", func() bool { return p.warnings(t, subscribedMessage) > 0 })
		c.Run("mkdir", "/inbox/by-command")
		must(t, os.WriteFile(desk.Path("inbox/by-mount"), nil, 0o644))
		expect.Contains(t, fmt.Sprint(watcher.Until(t, "CLOSE_WRITE by-mount", patience)), "CREATE by-command/")
		if findHelper(desk) != 0 || findHelper(declined) != 0 {
			t.Error("a desktop's mount or one with notify=false runs a helper")
		}
	})
	t.Run("overlap", func(t *testing.T) {
		warning := desk.Dir + " and " + p.notified.Dir + " are the same directory in two mounts"
		report, _ := c.TryBoth("doctor") // the exit code depends on the machine
		expect.Contains(t, report, warning)
		expect.Contains(t, expect.ReadFile(t, p.notified.Log), warning)
		if log := expect.ReadFile(t, desk.Log); strings.Contains(log, "in two mounts") {
			t.Errorf("the first mount has warned:\n%s", log)
		}
	})
	c.CheckNoErrorLogged()
}
