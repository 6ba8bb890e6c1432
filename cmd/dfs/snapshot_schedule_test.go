package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/client/config"
)

func TestScheduleAsksBeforeItRemovesSnapshots(t *testing.T) {
	t.Setenv(config.Variable, config.None)
	replica, address := startLeader(t)
	t.Setenv(clusterVariable, address)
	replyTo(t, "snapshot create manual") // activates the feature
	for _, hour := range []string{"01", "02", "03"} {
		command := blockstore.CreateSnapshotCommand("auto-hourly-2020-01-01T"+hour, time.Now())
		if result, err := replica.Propose(t.Context(), command); err != nil || result.Err != nil {
			t.Fatal(result, err)
		}
	}
	for _, old := range []string{"0", "24"} {
		replyTo(t, "snapshot schedule --hourly "+old)
		root := newRoot()
		root.SetIn(strings.NewReader("yes\n"))
		root.SetOut(io.Discard)
		root.SetArgs(strings.Fields("snapshot schedule --hourly 1 --daily 1"))
		err := root.ExecuteContext(t.Context())
		if err == nil || !strings.HasSuffix(err.Error(), "hourly snapshots would be removed at once; to go on, add --yes") {
			t.Fatalf("from %s hourly snapshots: %v", old, err)
		}
		if shown := replyTo(t, "snapshot schedule"); strings.Contains(shown, "1 ") {
			t.Errorf("after the refusal: %s", shown)
		}
	}
	replyTo(t, "snapshot schedule --hourly 12") // which removes none
	if shown := replyTo(t, "snapshot schedule --hourly 1 --yes"); !strings.Contains(shown, "keeps 1 hourly") {
		t.Errorf("with --yes: %s", shown)
	}
}
