package raftstore

import (
	"os"
	"strings"
	"testing"
)

// Such a loss leaves no hole, so the kept entries look complete.
func TestALostEndOfTheLogIsReported(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newStopped(newCluster(t, "a"))
		must(t, os.RemoveAll(s.path("raft/log")))

		tag, redone, err := s.redo(t.TempDir())
		if err != nil || tag != 'a' || redone.Obstacle == nil {
			t.Errorf("salvage reads tag %q: %+v, %v", tag, redone, err)
		}
		if cut := s.cutKeeps(s.covered); cut.Obstacle == nil || !strings.HasSuffix(cut.LostEntries(), " on") {
			t.Errorf("the cut loses %s: %+v", cut.LostEntries(), cut)
		}
	})
}
