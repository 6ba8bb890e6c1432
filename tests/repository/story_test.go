package repository

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

// subscribe adds a webhook, and returns a function that waits for a message with a text.
func (d desk) subscribe() (await func(text string)) {
	messages := make(chan string, 1000)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		messages <- string(body)
	}))
	d.Cleanup(server.Close)
	d.dfs(0, "", "notify", "add", "--after", "1s", server.URL)
	return func(text string) {
		d.Helper()
		d.await("a message with "+text, func() bool { return len(messages) > 0 && strings.Contains(<-messages, text) })
	}
}

func TestUnattendedStory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("S3", func(t *testing.T) {
		t.Parallel()
		story(t, targettest.S3(t, t.TempDir()))
	})
	t.Run("SFTP", func(t *testing.T) {
		t.Parallel()
		story(t, targettest.SFTP(t, t.TempDir(), ""))
	})
}

func story(t *testing.T, s *targettest.Server) {
	c := harness.Start(t, harness.Options{TLS: true, Pool: &harness.Pool{}})
	d, url := desk{T: t, cluster: c, mount: c.Mount(), dir: t.TempDir(), env: s.Environ()}, s.URL("r")
	harness.WriteRandom(t, d.mount.Path("large"), "large", 1, 20<<20)
	c.WaitPool("pooled data", func(p report.Pool) bool { return p.UsedBytes > 0 })
	d.dfs(0, "an encrypted", "backup", "init", "--recipient", d.dfs(0, "age1", "backup", "keygen", "key"), url)
	owner := c.Followers()[0]
	d.job(0, "every 1d at", "add nightly "+url+" --every 1d --keep 2 --node "+owner.ID+" --at "+laterToday())
	awaitMessage := d.subscribe()
	for i := range 3 {
		path := d.mount.Path(fmt.Sprint("file", i%2))
		must(t, os.RemoveAll(path))
		harness.WriteRandom(t, path, fmt.Sprint(i), 1, 256<<10)
		d.job(0, "good backup", "run nightly")
	}
	if roots := d.glob(s.Dir + "/r/roots/*.2"); len(roots) != 2 {
		t.Errorf("the job has kept %v", roots)
	}

	c.CheckNoErrorLogged()

	good := d.onlyJob().LastGood
	rot(d, s.Dir+"/r")
	d.job(1, "including the newest", "run nightly")
	if j := d.onlyJob(); !j.LastGood.Equal(good) || len(d.glob(s.Dir+"/r/roots/*.2")) != 3 {
		t.Errorf("a damaged backup counts as good, or has replaced an older one: %+v", j)
	}
	awaitMessage("backup job nightly has found damage")
	d.job(0, "good backup", "run nightly")
	if out := d.dfs(0, "backup job nightly: ok; last good backup: 2", "status"); strings.Contains(out, "damage") {
		t.Errorf("the warning outlasts the repair:\n%s", out)
	}
	checkCredentials(d, s, owner)

	want := harness.Hashes(t, d.mount.Dir)
	d.dfs(0, "", "umount", d.mount.Dir)
	for _, n := range c.Nodes {
		n.Kill()
		must(t, os.RemoveAll(n.Data))
	}
	d.cluster = harness.Start(t, harness.Options{Nodes: 1})
	d.dfs(0, "restored", "restore", "--identity", "key", url)
	harness.SameTree(t, "the restored cluster", want, harness.Hashes(t, d.cluster.Mount().Dir))
	d.cluster.Check()
}

// laterToday is a time of day that no test reaches.
func laterToday() string { return time.Now().Add(6 * time.Hour).Format("15:04") }

// checkCredentials looks for the secret in each of its encodings.
func checkCredentials(d desk, s *targettest.Server, owner *harness.Node) {
	_, options := s.Options("r")
	sent, err := json.Marshal(options.Credentials)
	must(d.T, err)
	patterns := []string{"-rlF", "-e", "Psst", "-e", "OPENSSH PRIVATE", "-e", "ssh_keys",
		"-e", base64.StdEncoding.EncodeToString(sent)[:40], d.dir}
	shown := d.job(0, "", "ls") + d.job(0, "", "ls --json") + d.dfs(0, "backup_jobs", "status", "--json")
	must(d.T, os.WriteFile(d.dir+"/shown", []byte(shown), 0o600))
	d.dfs(0, "", "debug", "--output", "report.tar.gz", "--log", owner.Log)
	smalldisk.Run(d.T, "tar", "-C", d.dir, "-xzf", d.dir+"/report.tar.gz")
	for _, n := range d.cluster.Nodes {
		patterns = append(patterns, n.Log, n.Data)
	}
	out, _ := exec.Command("grep", append(patterns, "--exclude-dir=blocks")...).Output() // files come and go
	file := strings.TrimSpace(string(out))
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 || !strings.HasPrefix(file, owner.Data) {
		d.Errorf("the credentials must be in one private file of node %s, and are in %q", owner.ID, file)
	}
}
