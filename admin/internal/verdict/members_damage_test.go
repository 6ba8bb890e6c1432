package verdict

import (
	"strings"
	"testing"
	"time"

	"dfs/fs/layout"
	"dfs/tests/support/expect"
	"dfs/wal"
)

func TestLostBlocksAreOneCriticalFault(t *testing.T) {
	r := healthyReports("a", "b", "c")
	r["a:1"].LostBlocks = []wal.Addr{layout.DataAddr(9, 0), layout.DataAddr(9, 1), layout.SuperAddr()}
	r["a:1"].Repairs.ScrubError = "damaged blocks that could not be repaired: 3"
	r["b:1"].LostBlocks = []wal.Addr{layout.DataAddr(9, 0), layout.DataAddr(5, 0)}
	j := Judge(r.figures(), time.Now())
	expect.Match(t, `^degraded: CRITICAL: .*\(at least 4\).*Next: run dfs fsck --repair -c .*`+
		`find MOUNT -type f -inum 5 -o -type f -inum 9 names`, j.Summary())
	if len(j.Faults) != 1 || len(j.Warnings) > 0 {
		t.Errorf("the faults are %v, and the warnings %v", j.Faults, j.Warnings)
	}
}

func TestAdviceLooksForNoFileIfOnlyMetadataIsLost(t *testing.T) {
	r := healthyReports("a")
	r["a:1"].LostBlocks = []wal.Addr{layout.SuperAddr()}
	if j := Judge(r.figures(), time.Now()); j.Verdict != Degraded || strings.Contains(j.Next, "find ") {
		t.Error(j.Summary())
	}
}
