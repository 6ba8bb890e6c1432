package release

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"dfs/tests/harness"
)

// TestWatchCommand covers the JSON fields of dfs watch, the names of its changes, and its exit codes.
func TestWatchCommand(t *testing.T) {
	t.Parallel()
	checkBinary(t, "watch-commands.txt", watchFacts)
}

func watchFacts(t *testing.T, binary string) []string {
	t.Helper()
	s := newSite(t, binary)
	s.found(harness.FreeAddress(t))
	s.input = "contents"
	s.run("write /file")
	facts := s.lineFacts([]string{"watch /missing", "watch /file", "watch /one /two"}, strings.NewReplacer())

	log := s.start("watch", "--json", "--config", s.path(siteNodes[0]))
	awaitLogLine(t, log, "watching", "/")
	for _, step := range []struct{ line, lastChange string }{
		{"write /new", "close-write"}, {"mv /new /not-utf8-\xff", "move"}, {"rm /not-utf8-\xff", "delete"},
	} {
		s.run(step.line)
		awaitLogLine(t, log, `"change"`, `"`+step.lastChange+`"`)
	}
	text, err := os.ReadFile(log)
	must(t, err)
	isMessage := func(line string) bool { return !strings.HasPrefix(line, "{") }
	for _, line := range slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), isMessage) {
		var row struct{ Change, Type string }
		must(t, json.Unmarshal([]byte(line), &row))
		facts = append(facts, fieldFacts(t, "dfs watch --json, "+row.Change+" of a "+row.Type, line)...)
	}
	return facts
}
