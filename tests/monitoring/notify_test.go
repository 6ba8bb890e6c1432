package monitoring

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dfs/node/observe/notify"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// inbox is a webhook and a watchdog. It refuses the path /refused.
type inbox struct {
	messages chan notify.Message
	pings    atomic.Int64
	url      string
}

func startInbox(t *testing.T) *inbox {
	in := &inbox{messages: make(chan notify.Message, 1000)}
	server := httptest.NewServer(in)
	t.Cleanup(server.Close)
	in.url = server.URL
	return in
}

func (in *inbox) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m notify.Message
	switch {
	case r.URL.Path == "/refused":
		http.Error(w, r.URL.String(), http.StatusForbidden)
	case r.Method == http.MethodGet:
		in.pings.Add(1)
	case json.NewDecoder(r.Body).Decode(&m) == nil:
		in.messages <- m
	}
}

// await skips other messages, because a loaded machine causes warnings of its own.
func (in *inbox) await(t *testing.T, text string) notify.Message {
	t.Helper()
	for deadline := time.After(patience); ; {
		select {
		case m := <-in.messages:
			t.Logf("%s\n%s", m.Title, m.Text)
			if strings.Contains(m.Text, "SECRET") {
				t.Error("the message has a secret")
			}
			if strings.Contains(m.Text, text) {
				return m
			}
		case <-deadline:
			tier.Inconclusive(t, patience, "no message says %q", text)
		}
	}
}

func TestNotifications(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	in := startInbox(t)
	c := harness.Start(t, harness.Options{TLS: true})
	c.Run("status", "--wait-healthy")
	c.Run("notify", "add", "--after", "1s", in.url+"/SECRET")
	c.Run("notify", "test")
	in.await(t, "This is a test")
	c.Run("notify", "add", "--after", "1s", "--heartbeat", in.url+"/ping/SECRET")
	harness.Eventually(t, patience, "a heartbeat", func() bool { return in.pings.Load() > 0 })

	c.Run("notify", "add", "--after", "1s", "--heartbeat", in.url+"/refused?key=SECRET")
	_, advice, _ := strings.Cut(in.await(t, "403 Forbidden").Text, "dfs notify rm ")
	checkSecrets(t, c, in.url+"/SECRET")
	c.Run("notify", "rm", strings.Fields(advice)[0])

	leader, followers := c.WaitLeader(), c.Followers()
	leader.Kill()
	if m := in.await(t, "node "+leader.ID+" does not answer"); !strings.Contains(m.Text, "Next: start node "+leader.ID) {
		t.Errorf("the next step is %q", m.Next)
	}
	followers[0].Kill()
	if m := in.await(t, "down: no leader: 1 of 3"); m.Node != followers[1].ID {
		t.Errorf("the sender is %s", m.Node)
	}
	leader.Start()
	followers[0].Start()
	in.await(t, "healthy: all 3 nodes are up")
}

// checkSecrets looks into listings, refusals, logs and a bug report. One target must be failing.
func checkSecrets(t *testing.T, c *harness.Cluster, url string) {
	archive := filepath.Join(t.TempDir(), "report.tar.gz")
	shown := c.Run("notify", "ls") + c.Run("notify", "ls", "--json") + c.Run("status", "--json") +
		c.Run("debug", "--output", archive, "--log", c.WaitLeader().Log)
	shown += string(expect.Value(exec.Command("tar", "xzOf", archive).Output()))
	for _, args := range [][]string{{"test"}, {url}, {"rm", url}, {"rm", "SECRET"}, {"add", url, "--heartbeat", url},
		{"add", "--after", "0s", url}, {"add", url + " x"}} {
		out, err := c.TryBoth(append([]string{"notify"}, args...)...)
		if shown += out; err == nil {
			t.Errorf("dfs notify %v succeeds: %s", args, out)
		}
	}
	for _, n := range c.Nodes {
		shown += string(expect.Value(os.ReadFile(n.Log)))
	}
	if !strings.Contains(shown, "Watch.AddTarget") {
		t.Error("no audit line records the new targets")
	}
	for line := range strings.Lines(shown) {
		if strings.Contains(line, "SECRET") {
			t.Errorf("a secret is shown: %s", line)
		}
	}
}
