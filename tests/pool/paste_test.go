package pool

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dfs/admin"
	"dfs/tests/harness"
)

// advice waits until dfs status reports one of these conditions, and returns that.
func (s *site) advice(kinds ...admin.WarningKind) (found admin.Warning) {
	s.t.Helper()
	harness.Eventually(s.t, patience, fmt.Sprint("status to report ", kinds), func() bool {
		var status admin.Status
		out, _ := s.Try("status", "--json") // a cluster without a leader is tried again
		must(s.t, json.Unmarshal([]byte(out), &status))
		for _, found = range slices.Concat(status.Faults, status.Shortages, status.Warnings) {
			if slices.Contains(kinds, found.Kind) {
				return true
			}
		}
		return false
	})
	s.t.Logf("%s. Next: %s", found.Cause, found.Next)
	return found
}

// paste runs the command of the advice that begins with prefix. The command must succeed.
func (s *site) paste(advice admin.Warning, prefix string) string {
	s.t.Helper()
	out, err := s.tryPaste(advice, prefix)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", prefix, err, out)
	}
	return out
}

// tryPaste is paste for a command that may fail.
func (s *site) tryPaste(advice admin.Warning, prefix string) (string, error) {
	s.t.Helper()
	command := regexp.MustCompile("(" + prefix + `.*?)(; |, | names |$)`).FindStringSubmatch(advice.Next)
	if command == nil {
		s.t.Fatalf("the advice has no %q: %s", prefix, advice.Next)
	}
	out, err := s.Paste(command[1])
	s.t.Logf("$ %s\n%s", command[1], out)
	return out, err
}

// pasteNewDisk follows the advice to run dfs disk add DIR, as on the node's own machine.
func (s *site) pasteNewDisk(advice admin.Warning, n *harness.Node, bytes int64) {
	s.t.Helper()
	if !strings.Contains(advice.Next, "dfs disk add DIR") {
		s.t.Fatalf("the advice is not to add a disk: %s", advice.Next)
	}
	n.AddDisk(s.NewDisk(bytes))
}

// costs checks that steps lead to a healthy and idle pool, whose disks have pulled at most so many bytes.
func (s *site) costs(bytesMax uint64, steps func()) {
	s.t.Helper()
	before := s.pulledBytes()
	steps()
	s.WaitIdle()
	s.Run("status", "--wait-healthy")
	var cost uint64
	for id, bytes := range s.pulledBytes() {
		if bytes >= before[id] { // a node counts from its start
			bytes -= before[id]
		}
		cost += bytes
	}
	if s.t.Logf("the disks have pulled %d bytes", cost); cost > bytesMax {
		s.t.Errorf("want at most %d", bytesMax)
	}
}

func (s *site) pulledBytes() map[string]uint64 {
	pulled := map[string]uint64{}
	for _, n := range s.PoolStatus().Nodes {
		for _, d := range n.Disks {
			pulled[d.ID] = d.PulledBytes
		}
	}
	return pulled
}
