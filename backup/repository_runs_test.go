package backup

import (
	"testing"

	"dfs/backup/target"
	"dfs/internal/base/flow"
	"dfs/tests/support/expect"
)

func TestARunRecordsWhetherItStaysInTheBox(t *testing.T) {
	for _, c := range []struct {
		target           string
		isOnMember, want bool
	}{
		{t.TempDir(), true, true},
		{"relative", true, true},
		{"sftp://me@127.0.0.1/dfs", true, true},
		{"s3://bucket/dfs", true, false},
		{t.TempDir(), false, false},
	} {
		runs := runsByPlace{}
		address := expect.Value(target.Parse(c.target))
		RecordRepositoryRun(t.Context(), Cluster{Runs: runs, IsOnMember: c.isOnMember}, "0123abcd", address, "", flow.Reporter{})
		if len(runs) != 1 {
			t.Fatalf("%+v: the runs are %v", c, runs)
		}
		for _, run := range runs {
			if run.StaysInBox != c.want {
				t.Errorf("%+v: %v", c, run)
			}
		}
	}
}
