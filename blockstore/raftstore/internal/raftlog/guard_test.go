package raftlog

import (
	"os/exec"
	"testing"
	"time"
)

// The test stops its own process, so it must not run in parallel with others.
func TestAStoppedProcessDoesNotBlameItsDisk(t *testing.T) {
	g := newGuard("the log", GuardOptions{Deadline: 5 * time.Second})
	stop := exec.CommandContext(t.Context(), "sh", "-c", "kill -STOP $PPID; sleep 5.5; kill -CONT $PPID; sleep 0.1")
	if err := g.call("a write", nil, stop.Run); err != nil {
		t.Error(err)
	}
}
