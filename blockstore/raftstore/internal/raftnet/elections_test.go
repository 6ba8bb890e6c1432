package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestPromiseLeavesTime: rule 4 of elections.
func TestPromiseLeavesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &Elections{heartbeat: time.Second, raft: func() *raft.Raft { return nil }}
		heard := time.Now()
		time.Sleep(time.Second)
		for i, want := range []time.Duration{100 * time.Millisecond, 250 * time.Millisecond} {
			e.afterReply(&raft.RequestPreVoteResponse{Granted: i == 1}, nil)
			if got := e.remaining(heard, 1100*time.Millisecond); got != want {
				t.Errorf("promised %v: it stands in %v, want %v", i == 1, got, want)
			}
		}
	})
}
