package raftlog

import (
	"testing"
	"time"

	"dfs/tests/support/machine"
)

// The test stops its own process, so it must not run in parallel with others.
func TestAStoppedProcessDoesNotBlameItsDisk(t *testing.T) {
	g := newGuard("the log", GuardOptions{Deadline: 5 * time.Second})
	if err := g.call("a write", nil, func() error { return machine.PauseProcess(g.deadline) }); err != nil {
		t.Error(err)
	}
}
