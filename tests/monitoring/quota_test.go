package monitoring

import (
	"cmp"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestFullQuotaIsSeenEverywhere(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	in := startInbox(t)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, NodeFlags: []string{"--http", "127.0.0.1:0"}})
	c.Run("notify", "add", "--after", "1s", in.url)
	c.Run("mkdir", "-p", "/my diary/old")
	c.Run("quota", "set", "/my diary", "--files", "2")
	in.await(t, "dfs quota set --files 4 '/my diary'")
	url := servedURL(t, c.Nodes[0])
	metrics := await(t, http.DefaultClient, url+"/metrics", `dfs_quota_used_files\{inode="\d+"\} 2`)
	promtool(t, metrics, "check", "metrics")

	monitor := c.Login(t, "monitor", "--role", "monitor")
	seen := c.Run("status", "--json", "--config", monitor) + c.Run("quota", "ls", "--config", monitor) + metrics +
		await(t, http.DefaultClient, url+"/api/overview", `"limit_files":2`)
	expect.Match(t, `2 of 2 files are used in inode \d+`, seen)
	if strings.Contains(seen, "diary") {
		t.Errorf("a monitor sees the path:\n%s", seen)
	}

	confined := c.Mount("-o", "via", "--config", c.Login(t, "client", "--role", "client", "--subtree", "/my diary"))
	var top, below syscall.Statfs_t
	err := cmp.Or(syscall.Statfs(confined.Dir, &top), syscall.Statfs(confined.Path("old"), &below))
	if err != nil || top.Files != 2 || below.Files != 2 {
		t.Errorf("a confined client sees %+v and %+v: %v", top, below, err)
	}
}
