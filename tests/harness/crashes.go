package harness

import (
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
)

// crashReport matches the first line of what the Go runtime prints for a panic, a fatal error or a data race.
var crashReport = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE)`)

// crashBytesShown limits the quoted part of a report, whose later goroutines seldom matter.
const crashBytesShown = 4000

// watchedLogs has the paths of the logs that a test will check at its end. A restarted process continues its log.
var watchedLogs sync.Map

// watchForCrash fails the test at its end if a process has written a crash report to the log. Without that, a crash
// would look like a time-out, or would hide behind a restart.
func watchForCrash(t testing.TB, path string) {
	if _, isWatched := watchedLogs.LoadOrStore(path, true); isWatched {
		return
	}
	t.Cleanup(func() {
		watchedLogs.Delete(path)
		log, _ := os.ReadFile(path)
		if at := crashReport.FindIndex(log); at != nil {
			t.Errorf("%s reports a crash:\n%.*s", filepath.Base(path), crashBytesShown, log[at[0]:])
		}
	})
}
