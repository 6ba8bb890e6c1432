package repository

import (
	"os"
	"testing"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

func TestPooledRepository(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	pooled := harness.Options{Pool: &harness.Pool{}}
	d := newDesk(t, pooled)
	harness.WriteRandom(t, d.mount.Path("data"), "data", 1, 20<<20)
	d.cluster.WaitPool("pooled data", func(p report.Pool) bool { return p.UsedBytes > 0 })
	d.dfs(0, "", "backup", "init", "r")
	d.dfs(0, "full", "backup", "r")
	f, err := os.OpenFile(d.mount.Path("data"), os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("an edit inside a piece"), 3<<20+5000)
	must(t, err)
	must(t, f.Truncate(5<<20+1))
	must(t, f.Close())
	d.dfs(0, "incremental", "backup", "r")
	d.dfs(0, "bytes_refreshed", "backup", "--json", "r")
	d.dfs(0, "removed backup 2", "backup", "prune", "--keep", "1", "r")
	d.cluster = harness.Start(t, pooled)
	d.dfs(0, "restored", "restore", "r")
	d.wantTree(d.cluster.Mount().Dir)
	d.cluster.Check()
}
