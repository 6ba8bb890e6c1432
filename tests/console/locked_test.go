package console

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/internal/auth/pki"
	"dfs/internal/auth/vault"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/client/config"
	"dfs/node/observe/notify"
	"dfs/node/observe/web"
	"dfs/tests/harness"
	"dfs/tests/support/chromium"
	"dfs/tests/support/expect"
)

var expectWords = expect.Contains

// onNode runs a command with a node's configuration, and returns all output, whatever the exit code.
func onNode(t *testing.T, n *harness.Node, args ...string) string {
	out, _ := exec.Command(harness.Binary(t), append(args, "--config", n.Config)...).CombinedOutput()
	return string(out)
}

// fetch returns the status code and the body, or the error's text.
func fetch(url string) string {
	reply, err := http.Get(url)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = reply.Body.Close() }()
	return fmt.Sprintf("%d %s", reply.StatusCode, expect.Value(io.ReadAll(reply.Body)))
}

// lock leaves a node's store as a power cut does.
func lock(t *testing.T, n *harness.Node) {
	n.Kill()
	store := vault.At(n.Data)
	harness.Eventually(t, 10*time.Second, "the locking of "+n.Data, func() bool {
		_ = fscrypt.RemoveKey(n.Data, expect.Value(store.ID())) // the state tells
		return expect.Value(store.State()) == vault.Locked
	})
}

// watchUnlocks adds a target, and returns a function that lists the nodes whose unlock it has been told.
func watchUnlocks(t *testing.T, c *harness.Cluster) func() []string {
	var mu sync.Mutex
	var unlocked []string
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m notify.Message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, u := range m.Unlocks {
			unlocked = append(unlocked, u.Node+" from "+u.From)
		}
	}))
	t.Cleanup(target.Close)
	c.Run("notify", "add", "--after", "1s", target.URL)
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Sorted(slices.Values(unlocked))
	}
}

// testLockedCluster cuts the power of an encrypted cluster, and watches one member wait for a second.
func testLockedCluster(b chromium.Browser) {
	t := b.T
	c := harness.Start(t, harness.Options{Encrypt: true, Pool: &harness.Pool{HealAfter: time.Hour}})
	a, port, debug := c.Nodes[0], harness.FreeAddress(t), harness.FreeAddress(t)
	harness.Eventually(t, 30*time.Second, "a status without warnings", func() bool {
		_, err := c.Try("status", "--strict")
		return err == nil
	})
	unlocked := watchUnlocks(t, c)
	repository := filepath.Join(t.TempDir(), "repository")
	c.Run("backup", "init", "--no-encryption", repository)
	expectWords(t, onNode(t, a, "backup", "job", "add", "night", repository, "--at", "03:00", "--no-encryption"),
		"warning:", "--recipient")
	expectWords(t, c.Run("status"), "encrypted at rest; the members unlock each other", "note: the repository")
	expectWords(t, c.Run("encryption", "status"), "b, c, the recovery key", "the leader, the recovery key", "age1")

	for _, n := range c.Nodes {
		lock(t, n)
	}
	a.StartWith("--http", port, "--debug-listen", debug)
	harness.Eventually(t, 10*time.Second, "the locked member's reply", func() bool {
		return strings.HasPrefix(fetch("http://"+port+"/readyz"), "503 the node's store is locked")
	})
	expectWords(t, fetch("http://"+port+"/healthz"), "200 ok")
	expectWords(t, onNode(t, a, "status"), " locked ", "Next: start another member, or run dfs unlock")
	expectWords(t, onNode(t, a, "encryption", "status"), "encrypted, locked  b, c, the recovery key", "mode: peers", "age1")
	expectWords(t, onNode(t, a, "doctor"), "the store in "+a.Data+" is locked")
	for _, command := range [][]string{{"snapshot", "ls"}, {"ls", "/"}, {"mount", t.TempDir()},
		{"mount", "--via", a.Address, t.TempDir()}} {
		expectWords(t, onNode(t, a, append(command, "--wait", "500ms")...), "its store is locked", "dfs unlock")
	}
	login := expect.Value(pki.LoadCredentials(expect.Value(config.Load(c.Config)).CredentialsDir()))
	proxy := expect.Value(web.StartProxy(t.Context(), "127.0.0.1:0", port, login, slog.New(slog.DiscardHandler)))
	defer proxy.Close()
	expectWords(t, fetch(proxy.URL+"api/overview"), `200 {"node":"a","admin":true`)
	b.Emulate(desktop, "light")
	b.Open("http://" + port + "/")
	b.Await("#verdict", "Locked", "dfs unlock")
	b.Await("#encryption", "encrypted, locked", "b, c, the recovery key")
	b.Inspect("locked")
	b.Emulate(phone, "dark")
	b.Inspect("locked-phone")

	b.Emulate(desktop, "light")
	c.Nodes[1].Start()
	b.Await("#verdict", "Degraded", "Node c does not answer")
	b.Await("#encryption", "encrypted, unlocked", "Last unlock", "backup job night")
	b.Screenshot("unlocked")
	b.Open("about:blank")
	b.Errors() // discards the polls during the node's start
	harness.Eventually(t, 20*time.Second, "a message about both unlocks", func() bool {
		return slices.Equal(unlocked(), []string{"a from 127.0.0.1", "b from 127.0.0.1"})
	})
	checkNoKeyIsShown(t, a, port, debug)
}

// checkNoKeyIsShown searches all that an operator may pass on to others.
func checkNoKeyIsShown(t *testing.T, n *harness.Node, port, debug string) {
	recovery, _, err := vault.NewRecoveryKey()
	expect.NoError(t, err)
	pasted, archive := filepath.Join(t.TempDir(), "pasted.log"), filepath.Join(t.TempDir(), "report.tar.gz")
	expect.NoError(t, os.WriteFile(pasted, []byte("typed by mistake: "+recovery[:40]+"\n"+recovery[40:]), 0o600))
	onNode(t, n, "debug", "--output", archive, "--log", n.Log, "--log", pasted)
	shown := map[string]string{
		"the archive":      string(expect.Value(exec.Command("tar", "-xzOf", archive).Output())),
		"dfs config print": onNode(t, n, "config", "print"),
		"the console":      fetch("http://" + port + "/api/overview"),
		"the metrics":      fetch("http://" + port + "/metrics"),
		"the goroutines":   fetch("http://" + debug + "/debug/pprof/goroutine?debug=2"),
		"the heap profile": fetch("http://" + debug + "/debug/pprof/heap?debug=1"),
	}
	if !strings.Contains(shown["the archive"], "mistake: [redacted]") || !strings.Contains(shown["the archive"], `"unlocked_by"`) {
		t.Error("the archive lacks the log or the status")
	}
	store := vault.At(n.Data)
	key := expect.Value(store.Key())
	secrets := map[string]string{"the key": string(key[:]), "the key in hex": hex.EncodeToString(key[:16]),
		"the key in base64": base64.StdEncoding.EncodeToString(key[:15]), "the recovery key": recovery[40:],
		"a secret": "AGE-SECRET-KEY", "a wrap": base64.StdEncoding.EncodeToString([]byte("age-encryption.org"))}
	for place, text := range shown {
		if len(text) < 100 {
			t.Errorf("%s is only: %s", place, text)
		}
		for name, secret := range secrets {
			if strings.Contains(text, secret) {
				t.Errorf("%s has %s", place, name)
			}
		}
	}
}
