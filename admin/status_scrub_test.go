package admin

import (
	"regexp"
	"testing"
	"time"

	"dfs/blockstore/raftstore"
)

func TestFailedScrubWarns(t *testing.T) {
	s := &Status{Nodes: []Node{
		{ID: "a", State: StateUp, Details: &raftstore.Status{}},
		{ID: "b", State: StateUp, Details: &raftstore.Status{Repairs: raftstore.RepairCounts{ScrubError: "timed out"}}},
	}}
	s.addWarnings(time.Now())
	if got := warningLines(s); !regexp.MustCompile(`^scrub b: .*timed out.*dfs scrub --node b.*\n$`).MatchString(got) {
		t.Errorf("warnings: %q", got)
	}
}
