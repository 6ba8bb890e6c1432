package repository

import (
	"encoding/json"
	"net/http"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

func TestConsoleCountsPooledData(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	web := harness.FreeAddress(t)
	c := harness.Start(t, harness.Options{Pool: &harness.Pool{}})
	n := c.Followers()[0]
	n.Kill()
	n.StartWith("--http", web)
	c.WaitReady()
	c.WaitDisks(n)
	d := desk{T: t, cluster: c, mount: c.Mount()}
	for i, name := range []string{"first", "second"} {
		harness.WriteRandom(t, d.mount.Path(name), name, 1, 20<<20)
		c.WaitPool("pooled data", func(p report.Pool) bool { return p.UsedBytes > 0 })
		c.Run("snapshot", "create", name)
		var page struct {
			Snapshots struct{ Data []admin.Snapshot }
		}
		d.await("the snapshot in the console", func() bool {
			reply, err := http.Get("http://" + web + "/api/overview")
			must(t, err)
			must(t, json.NewDecoder(reply.Body).Decode(&page))
			must(t, reply.Body.Close())
			return len(page.Snapshots.Data) > i
		})
		if size := page.Snapshots.Data[0].UsedBytes >> 20; int(size) != 20*(i+1) {
			t.Errorf("the %s snapshot has %d MiB", name, size)
		}
	}
}
