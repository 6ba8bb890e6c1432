package monitoring

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/observe/notify"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

func TestFullQuotaIsSeenEverywhere(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	in := &inbox{messages: make(chan notify.Message, 1000)}
	server := httptest.NewServer(in)
	t.Cleanup(server.Close)
	c := harness.Start(t, harness.Options{Nodes: 1, TLS: true, Args: []string{"--http", "127.0.0.1:0"}})
	c.Run("notify", "add", "--after", "1s", server.URL)
	c.Run("mkdir", "-p", "/my diary/old")
	c.Run("quota", "set", "/my diary", "--files", "2")
	in.await(t, "dfs quota set --files 4 '/my diary'")
	url := "http://" + string(regexp.MustCompile(`serving HTTP.*address=(\S+)`).FindSubmatch(must(os.ReadFile(c.Nodes[0].Log)))[1])
	metrics := await(t, http.DefaultClient, url+"/metrics", `dfs_quota_used_files\{inode="\d+"\} 2`)
	promtool(t, metrics, "check", "metrics")

	login := func(role string, flags ...string) string {
		dir, token := filepath.Join(c.Dir, role), c.Run(append([]string{"token", "create", "--role", role}, flags...)...)
		c.Run("login", strings.TrimSpace(token), "--name", role, "--config", dir)
		return dir
	}
	monitor := login("monitor")
	seen := c.Run("status", "--json", "--config", monitor) + c.Run("quota", "ls", "--config", monitor) + metrics +
		await(t, http.DefaultClient, url+"/api/overview", `"limit_files":2`)
	if shows(t, seen, `2 of 2 files are used in inode \d+`); strings.Contains(seen, "diary") {
		t.Errorf("a monitor sees the path:\n%s", seen)
	}

	confined := c.Mount("-o", "via", "--config", login("client", "--subtree", "/my diary"))
	var top, below syscall.Statfs_t
	err := cmp.Or(syscall.Statfs(confined.Dir, &top), syscall.Statfs(confined.Path("old"), &below))
	if err != nil || top.Files != 2 || below.Files != 2 {
		t.Errorf("a confined client sees %+v and %+v: %v", top, below, err)
	}
}
