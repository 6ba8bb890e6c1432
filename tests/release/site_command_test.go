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

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// siteLines run in order on a filled site. MOUNT stands for a mount point, and EMPTY for an empty cluster's configuration.
var siteLines = []string{
	"status --json", "upgrade status --json", "upgrade finish", "config print", "cert ls --json", "cert renew",
	"cert revoke no-such-name", "token create --role client --uid 7 --groups 8 --subtree /dir --read-only",
	"token create --role no-such-role", "token ls --json", "login --config other no-token", "init --no-start",
	"session ls --json", "session evict 9999", "lock ls --json",
	"snapshot create --json third", "snapshot create third", "snapshot ls --json", "snapshot diff --json early late",
	"snapshot schedule --json", "snapshot rm third", "snapshot rm third", "snapshot create --config desk fourth",
	"backup ls --json plain", "backup encrypted", "backup --json plain", "backup ls --json encrypted",
	"backup verify plain", "backup verify missing", "backup prune --keep 1 plain", "backup prune --keep 1 encrypted",
	"backup extract plain /missing out", "backup extract encrypted /large out", "backup keygen backup.key",
	"restore plain", "restore --json --config EMPTY plain", "bench --json --size 2M --files 20 --time 100ms MOUNT",
}

// TestSiteCommands covers the exit codes and JSON fields of the commands that came with release 0.2.
func TestSiteCommands(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	checkBinary(t, "commands.txt", siteFacts)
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
	s.poll("the mount's first report", func() bool {
		return strings.Contains(s.run("session ls --json"), `"counts"`)
	})
	facts = s.lineFacts(siteLines, strings.NewReplacer("MOUNT", dir, "EMPTY", empty.path(siteNodes[0])))
	findings, _ := s.try("doctor --json") // the exit code depends on the machine
	facts = append(facts, fieldFacts(t, "dfs doctor --json", findings)...)
	// Only a machine with a flaw gets advice.
	return slices.DeleteFunc(facts, func(fact string) bool { return strings.Contains(fact, ".findings[].next") })
}

// lineFacts runs command lines, and describes their exit codes and JSON fields.
func (s *site) lineFacts(lines []string, places *strings.Replacer) (facts []string) {
	s.t.Helper()
	for i, line := range lines {
		out, err := s.try(places.Replace(line))
		code := 0
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			code = exit.ExitCode()
			s.t.Logf("step %02d: %v", i, err)
		} else {
			must(s.t, err)
		}
		facts = append(facts, fmt.Sprintf("step %02d, dfs %s: exit code %d", i, line, code))
		if strings.Contains(line, "--json") {
			must(s.t, err)
			facts = append(facts, fieldFacts(s.t, "dfs "+line, out)...)
		}
	}
	return facts
}

// fieldFacts describes the JSON text that source has produced.
func fieldFacts(t *testing.T, source, text string) []string {
	t.Helper()
	var document any
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatalf("%s: %v\n%s", source, err, text)
	}
	return jsonFacts(source+" ", document)
}
