package harness

import (
	"os"
	"path/filepath"
	"regexp"
)

// crashReport matches the first line of what the Go runtime prints for a panic, a fatal error or a data race.
var crashReport = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE)`)

// crashBytesShown limits the quoted part of a report, whose later goroutines seldom matter.
const crashBytesShown = 4000

// reportCrashes fails the test if a node or a mount has crashed. Without it, a crash would look like a time-out, or
// would hide behind a restart.
func (c *Cluster) reportCrashes() {
	logs, _ := filepath.Glob(filepath.Join(c.Dir, "*.log"))
	for _, path := range logs {
		log, _ := os.ReadFile(path)
		if at := crashReport.FindIndex(log); at != nil {
			c.t.Errorf("%s reports a crash:\n%.*s", filepath.Base(path), crashBytesShown, log[at[0]:])
		}
	}
}
