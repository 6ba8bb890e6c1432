package admin

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

var wantError = expect.Error

// withNewDisk is a cluster in which the empty node d has member c's address.
func withNewDisk() *fakeCluster {
	f := &fakeCluster{reports: healthyReports("a", "b", "c")}
	f.reports["c:1"] = joiner("d", "c:1")
	f.change = func(call string) error {
		if call == "add d" && !slices.Contains(f.changes, "remove c") {
			return errors.New(errors.KindExist, "member c has the address")
		}
		return nil
	}
	return f
}

// Whatever would stop the new node is found out before the old member is removed.
func TestRefusedTakeOverChangesNothing(t *testing.T) {
	for advice, c := range map[string]struct {
		kind   errors.Kind
		change func(f *fakeCluster)
	}{
		"mount its data disk": {errors.KindNoSpace, func(f *fakeCluster) { f.reports["a:1"].Space.UsedBlocks = 1 << 20 }},
		"first record the move": {errors.KindInvalid, func(f *fakeCluster) {
			f.reports["c:2"] = healthyReports("a", "b", "c")["c:1"]
			f.reports["c:2"].Address = "c:2"
		}},
		"upgrade node d to 0.8":      {errors.KindTooNew, func(f *fakeCluster) { f.reports["a:1"].Version = "0.9.0" }},
		"has not found this cluster": {errors.KindUnavailable, func(f *fakeCluster) { f.reports["c:1"].Cluster = "" }},
		"the leader cannot connect": {errors.KindUnavailable, func(f *fakeCluster) {
			f.change = func(call string) error {
				if call == "add d" {
					return errors.New(errors.KindUnavailable, "the leader cannot connect")
				}
				return nil
			}
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := withNewDisk()
			c.change(f)
			wantError(t, f.dial(t).ReplaceNode(t.Context(), "c", "d", "c:1", nil), c.kind, advice)
			if len(f.changes) > 0 {
				t.Errorf("%s: changes %q", advice, f.changes)
			}
		})
	}
}

// An empty node is ready, but is not promoted before it has applied the log. The interrupted call says how to go on.
func TestInterruptedTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := withNewDisk()
		f.reports["a:1"].AppliedIndex = 9
		ctx, cancel := context.WithCancel(t.Context())
		defer time.AfterFunc(10*time.Second+pollInterval/2, cancel).Stop()
		err := f.dial(t).ReplaceNode(ctx, "c", "d", "c:1", nil)
		wantError(t, err, errors.KindInterrupted, "finish with: dfs node add -c a:1,b:1,c:1 d c:1")
		if !slices.Equal(f.changes, []string{"remove c", "add d"}) {
			t.Errorf("changes %q", f.changes)
		}
	})
}

// Only the removal of a voter that may still hold data is refused where too few would remain.
func TestRemovalNeedsThreeVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := withNewDisk().dial(t)
		wantError(t, client.RemoveNode(t.Context(), "b", false), errors.KindInvalid, "add a node first")
		withLearner := &fakeCluster{reports: healthyReports("a", "b", "c")}
		withLearner.reports["a:1"].Members[2].Voter = false
		for what, err := range map[string]error{
			"forced":      client.RemoveNode(t.Context(), "b", true),
			"lost":        client.RemoveNode(t.Context(), "c", false),
			"non-voter":   withLearner.dial(t).RemoveNode(t.Context(), "c", false),
			"one of four": (&fakeCluster{reports: healthyReports("a", "b", "c", "d")}).dial(t).RemoveNode(t.Context(), "b", false),
		} {
			if err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
	})
}

// The leader removes a member but is deposed before it can reply.
func TestRemovalOverAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{reports: healthyReports("a", "b")}
		f.change = func(string) error {
			leader := f.reports["a:1"]
			if len(leader.Members) == 1 {
				return errors.New(errors.KindNotExist, "no member b")
			}
			leader.Members = leader.Members[:1]
			return errors.Of(errors.KindUnavailable)
		}
		client := f.dial(t)
		if err := client.RemoveNode(t.Context(), "b", true); err != nil {
			t.Error(err)
		}
		wantError(t, client.RemoveNode(t.Context(), "b", true), errors.KindNotExist, "no member b")
	})
}

// A node on another machine could never copy from a member that is recorded at a loopback address.
func TestLoopbackMemberBlocksGrowth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{reports: healthyReports("localhost")}
		f.reports["boxb:1"] = joiner("b", "boxb:1")
		wantError(t, f.dial(t).AddNode(t.Context(), "b", "boxb:1", nil), errors.KindInvalid, "run dfs node move ADDRESS first")
		if len(f.changes) > 0 {
			t.Errorf("changes %q", f.changes)
		}
	})
}
