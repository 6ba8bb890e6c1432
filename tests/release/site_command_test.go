package release

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
)

// siteLines run in order on a filled site. MOUNT stands for a mount point, and EMPTY for an empty cluster's configuration.
var siteLines = []string{
	"status --json", "upgrade status --json", "upgrade finish", "config print", "cert ls --json", "cert renew",
	"cert revoke no-such-name", "token create --role client --uid 7 --groups 8 --subtree /dir --read-only",
	"token create --role no-such-role", "token ls --json", "login --config other no-token", "init --no-start",
	"session ls --json", "session evict 9999", "lock ls --json",
	"snapshot create --json third", "snapshot create third", "snapshot ls --json", "snapshot diff --json early late",
	"snapshot schedule --json", "snapshot rm third", "snapshot rm third", "snapshot create --config desk fourth",
	"backup --json plain", "backup encrypted", "backup ls --json plain", "backup ls --json encrypted",
	"backup verify plain", "backup verify missing", "backup prune --keep 1 plain", "backup prune --keep 1 encrypted",
	"backup extract plain /missing out", "backup extract encrypted /large out", "backup keygen backup.key",
	"restore plain", "restore --json --config EMPTY plain", "bench --json --size 2M --files 20 --time 100ms MOUNT",
}

// TestSiteCommands covers the exit codes and JSON fields of the commands that came with release 0.2.
func TestSiteCommands(t *testing.T) {
	t.Parallel()
	r := harness.Release02
	released := recorded(t, r.Version+"/commands.txt", func() []string { return siteFacts(t, r.Binary(t)) })
	checkKept(t, released, siteFacts(t, harness.Binary(t)))
}

func siteFacts(t *testing.T, binary string) (facts []string) {
	t.Helper()
	s, empty := newSite(t, binary), newSite(t, binary)
	s.found(harness.FreeAddress(t))
	empty.found(harness.FreeAddress(t))
	s.fill()
	dir := s.mount("desk")
	locked, err := os.Open(filepath.Join(dir, "large"))
	must(t, err)
	defer locked.Close()
	must(t, unix.Flock(int(locked.Fd()), unix.LOCK_EX))
	harness.Eventually(t, time.Minute, "the mount's first report", func() bool {
		return strings.Contains(s.run("session ls --json"), `"counts"`)
	})
	addFields := func(line, out string) {
		var document any
		if err := json.Unmarshal([]byte(out), &document); err != nil {
			t.Fatalf("dfs %s: %v\n%s", line, err, out)
		}
		facts = append(facts, jsonFacts("dfs "+line+" ", document)...)
	}
	places := strings.NewReplacer("MOUNT", dir, "EMPTY", empty.path(siteNodes[0]))
	for i, line := range siteLines {
		out, err := s.try(places.Replace(line))
		code := 0
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			code = exit.ExitCode()
		} else {
			must(t, err)
		}
		facts = append(facts, fmt.Sprintf("step %02d, dfs %s: exit code %d", i, line, code))
		if strings.Contains(line, "--json") {
			must(t, err)
			addFields(line, out)
		}
	}
	findings, _ := s.try("doctor --json") // the exit code depends on the machine
	addFields("doctor --json", findings)
	// Only a machine with a flaw gets advice.
	return slices.DeleteFunc(facts, func(fact string) bool { return strings.Contains(fact, ".findings[].next") })
}
