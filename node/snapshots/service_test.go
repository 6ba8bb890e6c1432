package snapshots

import (
	"testing"
	"time"

	"dfs/blockstore"
)

func TestTheNewestScheduledSnapshotIsNoManualOne(t *testing.T) {
	list := []blockstore.Snapshot{{Name: "mine", Time: time.Unix(0, 9)},
		{Name: "auto-daily-x", Time: time.Unix(0, 2)}, {Name: "auto-hourly-x", Time: time.Unix(0, 1)}}
	if none, newest := newestScheduledUnixNanos(list[:1]), newestScheduledUnixNanos(list); none != 0 || newest != 2 {
		t.Errorf("got %d and %d", none, newest)
	}
}
