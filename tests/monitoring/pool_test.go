package monitoring

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dfs/internal/observe/notify"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// Two boxes and a witness lose a disk. Every view shows that, and the advice of the message repairs the cluster.
func TestLostPoolDiskIsSeenEverywhere(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	in := &inbox{messages: make(chan notify.Message, 1000)}
	server := httptest.NewServer(in)
	t.Cleanup(server.Close)
	c := harness.Start(t, harness.Options{TLS: true, Args: []string{"--http", "127.0.0.1:0"}})
	for _, n := range c.Nodes[:2] {
		n.AddDisk(c.NewDisk(256 << 20))
	}
	c.Run("pool", "enable", "--copies", "2")
	c.Run("notify", "add", "--after", "1s", server.URL)
	if err := os.WriteFile(c.Mount().Path("film"), []byte(strings.Repeat("film", 1<<20)), 0o644); err != nil {
		t.Fatal(err)
	}
	c.WaitIdle()
	shows(t, c.Run("status", "--wait-healthy"), `pool: 4.0 MiB of .* on 2 disks.*healthy: all 3 nodes are up; 1 more may fail`)

	disk := c.Nodes[1].Disks[0]
	id := disk.In(c.PoolStatus()).ID
	disk.Lose()
	in.await(t, "dfs disk forget "+id)
	out, err := c.TryBoth("status", "--wait-healthy", "--wait", "1s")
	if shows(t, out, `degraded: one more failure can lose data; disk `+id+` of node b .*some data lacks copies`); err == nil {
		t.Error("--wait-healthy succeeds while copies are missing")
	}
	archive := filepath.Join(t.TempDir(), "report.tar.gz")
	c.Run("debug", "--output", archive, "--log", c.Nodes[1].Log)
	shows(t, string(must(exec.Command("tar", "xzOf", archive).Output())), `"id": "`+id+`".*problem +pool +disk `+id)
	served := regexp.MustCompile(`serving HTTP.*address=(\S+)`).FindSubmatch(must(os.ReadFile(c.WaitLeader().Log)))
	url := "http://" + string(served[1])
	promtool(t, await(t, http.DefaultClient, url+"/metrics", `dfs_pool_disk_up\{disk="`+id+`",node="b"\} 0`), "check", "metrics")
	await(t, http.DefaultClient, url+"/api/overview", `"id":"`+id+`","path":"","state":"(missing|failed)"`)

	c.Nodes[1].AddDisk(c.NewDisk(256 << 20))
	c.Run("disk", "forget", id)
	c.Run("status", "--wait-healthy")
	if safety := c.PoolStatus().Safety; safety.DegradedSegments > 0 || safety.Survives != 1 {
		t.Errorf("healthy with %+v", safety)
	}
}

func shows(t *testing.T, out, pattern string) {
	t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).MatchString(out) {
		t.Errorf("no %s in:\n%s", pattern, out)
	}
}
