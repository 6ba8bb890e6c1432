package release

import (
	"fmt"
	"os"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

const editedBytes = 8 << 20

// TestCatchUpWithSnapshots has a node of one build copy layers from nodes of the other. The unchanged blocks stay where
// they are.
func TestCatchUpWithSnapshots(t *testing.T) {
	tier.Long(t)
	bothWays(t, func(t *testing.T, b builds) {
		if bytes := missANight(t, b); bytes > editedBytes/32 {
			t.Errorf("%d bytes were fetched for a few edits", bytes)
		}
	})
}

// missANight lets a node miss edits, a new snapshot and the deletion of one. The node returns beyond the log as the
// second build. The result is the bytes that it has fetched.
func missANight(t *testing.T, b builds) uint64 {
	c := b.start(t, 3, smallLog...)
	m := c.Mount()
	must(t, os.WriteFile(m.Path("edited"), pattern("edited", editedBytes), 0o644))
	must(t, os.WriteFile(m.Path("filler"), filler, 0o644))
	// The filler is rewritten in place. So each checkpoint has all of the filler, and the returning node fetches none.
	rewriteFiller := func() { writeAt(t, m.Path("filler"), filler, 0) }
	night := func(n int64) {
		for at := n * 3000; at < editedBytes; at += 1 << 20 {
			writeAt(t, m.Path("edited"), []byte("an edit"), at)
		}
		m.Sync()
		c.Run("snapshot", "create", fmt.Sprint("night", n))
	}
	for n := range int64(3) {
		night(n)
	}
	repeatBeyondLog(t, c, m, rewriteFiller) // a node returns with the blocks of its last checkpoint
	away := c.Followers()[0]
	stopCleanly(t, away)
	night(3)
	c.Run("snapshot", "rm", "night1")
	repeatBeyondLog(t, c, m, rewriteFiller)
	c.UseBinary(b.second)
	away.Start()
	harness.Eventually(t, time.Minute, "the node to copy blocks", func() bool {
		details := c.StatusOf(away).Details
		return details.Ready && details.CatchUp.ChunksPulled > 0
	})
	m.Unmount()
	c.Check()
	bytes := c.StatusOf(away).Details.CatchUp.Bytes
	t.Logf("fetched %d KiB", bytes>>10)
	return bytes
}
