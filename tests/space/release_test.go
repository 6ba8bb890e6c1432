package space

import (
	"fmt"
	"os"
	"testing"
	"time"

	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// A mount and the nodes differ in their release, and so in their rules for space.
func TestMixedReleasesFillAndEmptyAPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	release, current := harness.Release03.Binary(t), harness.Binary(t)
	for name, b := range map[string]struct{ nodes, mount string }{
		"released nodes": {nodes: release, mount: current},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.Start(t, harness.Options{Args: []string{"--capacity", "16M"},
				Pool: &harness.Pool{DiskBytes: 24 << 20}, Prepare: func(c *harness.Cluster) { c.UseBinary(b.nodes) }})
			c.UseBinary(b.mount)
			m := c.Mount()
			const allocated = 28 << 20 // more than the store, and most of the pool
			f := allocateFile(t, m.Path("allocated"), allocated)
			writeScattered(t, f, 0, allocated)
			must(t, f.Close())
			fillWithFiles(t, m, clipBytes)

			c.Run("snapshot", "create", "full")
			must(t, os.Remove(m.Path("allocated")))
			m.Sync()
			c.Run("snapshot", "rm", "full")
			harness.Eventually(t, time.Minute, "room", func() bool { return harness.DF(t, m.Dir).Avail >= 20<<20 })
			for i := range 8 {
				must(t, os.WriteFile(m.Path(fmt.Sprint("again", i)), make([]byte, clipBytes), 0o644))
			}
			m.Unmount()
			c.Check()
		})
	}
}
