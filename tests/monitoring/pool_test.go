package monitoring

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// Two boxes and a witness lose a disk. Every view shows that, and the advice of the message repairs the cluster.
func TestLostPoolDiskIsSeenEverywhere(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	in := startInbox(t)
	c := testcluster.Start(t, testcluster.Options{NoPool: true, NodeFlags: []string{"--http", "127.0.0.1:0"}})
	for _, n := range c.Nodes[:2] {
		n.AddDisk(c.NewDisk(256 << 20))
	}
	c.Run("pool", "enable", "--copies", "2")
	c.Run("notify", "add", "--after", "1s", in.url)
	expect.WriteFile(t, c.Mount().Path("film"), strings.Repeat("film", 1<<20))
	c.WaitIdle()
	c.Says(t, `pool: 4.0 MiB of .* on 2 disks.*healthy: all 3 nodes are up; 1 more may fail`, "status", "--wait-healthy")

	disk := c.Nodes[1].Disks[0]
	id := disk.In(c.PoolStatus()).ID
	disk.Lose()
	in.await(t, "dfs disk forget "+id)
	c.Refuses(t, `degraded: disk `+id+` of node b .*some data lacks copies.*; one more failure can lose data`,
		"status", "--wait-healthy", "--wait", "1s")
	archive := filepath.Join(t.TempDir(), "report.tar.gz")
	c.Run("debug", "--output", archive, "--log", c.Nodes[1].Log)
	expect.Match(t, `"id": "`+id+`".*problem +pool +disk `+id, testcluster.RunProgram(t, "tar", "xzOf", archive))
	url := servedURL(t, c.WaitLeader())
	promtool(t, await(t, http.DefaultClient, url+"/metrics", `dfs_pool_disk_up\{disk="`+id+`",node="b"\} 0`), "check", "metrics")
	await(t, http.DefaultClient, url+"/api/overview", `"id":"`+id+`","path":"","state":"(missing|failed)"`)

	c.Nodes[1].AddDisk(c.NewDisk(256 << 20))
	c.Run("disk", "forget", id)
	c.Run("status", "--wait-healthy")
	if safety := c.PoolStatus().Safety; safety.DegradedSegments > 0 || safety.Survives != 1 {
		t.Errorf("healthy with %+v", safety)
	}
}

// servedURL finds the HTTP port that a node has chosen.
func servedURL(t *testing.T, n *harness.Node) string {
	return "http://" + regexp.MustCompile(`serving HTTP.*address=(\S+)`).FindStringSubmatch(expect.ReadFile(t, n.Log))[1]
}
