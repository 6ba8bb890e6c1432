package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
)

// A node that has not joined yet reports itself as ready. In a young cluster, its lag is below caughtUpLag as well.
func TestEmptyNodeHasNotCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{reports: healthyReports("a")}
		f.reports["a:1"].AppliedIndex = 9
		empty := joiner("b", "b:1")
		empty.Role = "Starting"
		f.reports["b:1"] = empty
		client, b := f.dial(t), candidate{id: "b", address: "b:1"}
		wait := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second+pollInterval/2)
			defer cancel()
			return client.waitCaughtUp(ctx, b, nil)
		}
		wantError(t, wait(), errors.KindInterrupted, "while node b catches up")

		f.update(func() { empty.Role, empty.AppliedIndex = "Follower", 9 })
		if err := wait(); err != nil {
			t.Errorf("after the node has applied the log: %v", err)
		}
	})
}
