package rot

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// Overwrites that fill the store while snapshots hold the old blocks fail at the write, and no replica stops. Files can
// still be removed, and removing the snapshots frees the space.
func TestSnapshotsFillTheStore(t *testing.T) {
	tier.Long(t)
	const mebibytes, roundsMax = 48, 10
	c := harness.Start(t, harness.Options{Args: smallLog, Prepare: func(c *harness.Cluster) { smallDisk(t, c.Nodes[2], 330) }})
	m := c.Mount()
	must(t, os.WriteFile(m.Path("small"), []byte("x"), 0o644))
	f, err := os.Create(m.Path("big"))
	must(t, err)
	defer func() { must(t, f.Close()) }()
	overwrite := func(tag int) error {
		data := bytes.Repeat([]byte{byte(tag)}, 1<<20)
		for i := range int64(mebibytes) {
			if _, err := f.WriteAt(data, i<<20); err != nil {
				return err
			}
		}
		return nil
	}
	rounds := 0
	for ; rounds < roundsMax; rounds++ {
		if err = overwrite(rounds + 1); err != nil {
			break
		}
		c.Run("snapshot", "create", c.Addresses(), fmt.Sprint("s", rounds))
	}
	if !errors.Is(err, syscall.ENOSPC) || rounds < 2 {
		t.Fatalf("round %d of overwriting ended with %v, want ENOSPC in a later round", rounds, err)
	}
	must(t, f.Sync())
	var full syscall.Statfs_t
	must(t, syscall.Statfs(m.Path(), &full))
	if full.Bfree > full.Blocks/20 {
		t.Errorf("df shows %d of %d blocks as free on a full store", full.Bfree, full.Blocks)
	}
	must(t, os.Remove(m.Path("small")))

	for i := range rounds {
		c.Run("snapshot", "rm", c.Addresses(), fmt.Sprint("s", i))
	}
	c.Run("snapshot", "create", c.Addresses(), "after")
	harness.Eventually(t, time.Minute, "overwrites succeed again", func() bool { return overwrite(0xff) == nil })
	must(t, f.Sync())
	for _, n := range c.Nodes {
		if n.Process().Exited() {
			t.Fatalf("node %s ended:\n%s", n.ID, harness.Tail(n.Log, 5))
		}
	}
	c.Check()
}
