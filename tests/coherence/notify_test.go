package coherence

import (
	"testing"
	"time"

	"dfs/tests/support/inotify"
	"dfs/tests/support/tier"
)

// TestNotify runs the races and the matrices while each mount replays the changes of the others for a watcher. As in
// TestMounts, a quarter of the cases run, unless a soak or -short sets the amounts. DFS_COHERENCE_WHOLE=1 runs all.
func TestNotify(t *testing.T) {
	tier.Long(t)
	w := startSharing(t, usualShare(), append(steadyLease(), "-o", "notify")...)
	var watchers []*inotify.Watcher
	for _, dir := range w.dirs {
		watchers = append(watchers, inotify.Recursive(t, dir))
	}
	w.run(t, "races", 0.1, 3*time.Minute, func(t *testing.T, dirs []string) { w.testRaces(t, dirs[:2]) })
	w.run(t, "tmpfs", 0.01, 3*time.Minute, testMountBelow)
	w.run(t, "unlinked", 0.04, 3*time.Minute, testUnlinked)
	w.run(t, "mappedappend", 0.005, 3*time.Minute, testAppendBesideMapping)
	w.runSizes(t)
	w.run(t, "matrix", 0.4, 3*time.Minute, w.testMatrix)
	w.run(t, "racing", 0.4, 3*time.Minute, w.testRacingMatrix)
	for i, watcher := range watchers {
		watcher.Close()
		if len(watcher.Take()) == 0 {
			t.Errorf("the watcher of mount %d has had no event", i)
		}
	}
	w.finish()
}
