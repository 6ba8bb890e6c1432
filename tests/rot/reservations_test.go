package rot

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestIdleWritersReturnTheirSpace fills a store of which two idle mounts have reserved 64 MiB each.
func TestIdleWritersReturnTheirSpace(t *testing.T) {
	tier.Long(t)
	const usableBytes = 198 << 20
	c := harness.Start(t, harness.Options{Nodes: 1, Args: []string{"--capacity", "200M"}})
	for i := range 2 {
		idle := c.Mount()
		must(t, os.WriteFile(idle.Path(fmt.Sprint(i)), make([]byte, 8192), 0o644))
		idle.Sync()
	}
	m := c.Mount()
	var st syscall.Statfs_t
	must(t, syscall.Statfs(m.Dir, &st))
	if available := int64(st.Bavail) * st.Bsize; available < usableBytes {
		t.Errorf("df shows %d MiB as available", available>>20)
	}
	f, err := os.Create(m.Path("large"))
	must(t, err)
	defer f.Close()
	piece := make([]byte, 1<<20)
	for written := 0; written < usableBytes; written += len(piece) {
		if _, err := f.Write(piece); err != nil {
			t.Fatalf("after %d MiB: %v", written>>20, err)
		}
	}
	must(t, f.Sync())
	c.Run("fsck")
}
