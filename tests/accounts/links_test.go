package accounts

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/host/household"
	"dfs/internal/auth/account"
	"dfs/internal/auth/publiclink"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
)

func TestSendAFileByALink(t *testing.T) {
	machine.Need(t, machine.Program("curl"))
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{NoPool: true, Accounts: []string{"anna"},
		NodeFlags: []string{"--http", "127.0.0.1:0"}})
	shares := []*harness.Share{c.Share(t), c.Share(t)}
	anna := newWeb(t, shares[0], harness.User{Name: "anna", Password: testcluster.Password})
	local := filepath.Join(t.TempDir(), "film")
	harness.WriteRandom(t, local, "film", 1, 24<<20) // more than the buffers of a stalled download hold
	film := read(t, local)
	anna.want(t, 201, "PUT /anna/film", film)

	first := anna.makeLink(t, "/anna/film")
	for _, share := range shares {
		downloadAndResume(t, share, first, film)
	}
	id, inCluster := publiclink.IDOf(secretOf(first)), account.Home("anna")+"/film"
	c.Says(t, id[:12]+" +anna +"+inCluster+` +\S+ \S+ +no +-`, "link", "ls")
	c.Refuses(t, "nothing was ended", "link", "end", id, publiclink.IDOf("mistyped"))

	download, err := newWeb(t, shares[1], harness.User{}).open(t, "GET "+first, nil)
	must(t, err)
	defer func() { _ = download.Body.Close() }()
	equal(t, download.StatusCode, http.StatusOK)
	c.Says(t, "^ended the link "+id[:12]+" to "+inCluster+"\n$", "link", "end", anna.url+first)
	awaitRefusal(t, shares, first)
	if n, err := io.Copy(io.Discard, download.Body); err == nil {
		t.Errorf("the running download has got all its %d bytes", n)
	}
	c.Says(t, "the server's owner has ended it", "link", "ls")

	second := anna.makeLink(t, "/anna/film")
	c.Says(t, "ended for good", "link", "off")
	awaitRefusal(t, shares, second)
	has(t, anna.want(t, 403, "POST /anna/film?link", "").body, "turned public links off")
	c.Do(t, "link", "on")
	third := anna.makeLink(t, "/anna/film")
	for _, share := range shares {
		newWeb(t, share, harness.User{}).want(t, 200, "HEAD "+third, "")
	}
	newWeb(t, shares[1], harness.User{}).want(t, 404, "HEAD "+second, "")
	c.CheckNoErrorLogged()
	checkNothingKeeps(t, c, first, second, third)
}

// makeLink returns the path of the new link's address.
func (w *web) makeLink(t *testing.T, name string) string {
	t.Helper()
	var made struct{ Href string }
	must(t, json.Unmarshal([]byte(w.want(t, 200, "POST "+name+"?link", "").body), &made))
	return made.Href
}

func secretOf(link string) string { return path.Base(path.Dir(link)) }

func downloadAndResume(t *testing.T, share *harness.Share, link, want string) {
	dir := t.TempDir()
	saved := filepath.Join(dir, path.Base(link))
	curl := func(flags ...string) string {
		return run(t, "curl", append(flags, "-fLO", "--silent", "--show-error", "--write-out", "%{http_code}", "--output-dir", dir,
			"--cacert", filepath.Join(share.State, household.SelfSignedCertificate), "https://"+share.WebDAV+link)...)
	}
	equal(t, curl(), "200")
	equal(t, read(t, saved) == want, true)
	must(t, os.Truncate(saved, int64(len(want))-1234567))
	equal(t, curl("-C", "-"), "206")
	equal(t, read(t, saved) == want, true)
}

// awaitRefusal asks all shares at once, because each delays a refusal as it does that of a wrong password.
func awaitRefusal(t *testing.T, shares []*harness.Share, link string) {
	start := time.Now()
	var visitors sync.WaitGroup
	for i, share := range shares {
		visitor := newWeb(t, share, harness.User{})
		visitors.Go(func() {
			for time.Since(start) < patience {
				asked := time.Since(start)
				reply, err := visitor.open(t, "HEAD "+link, nil)
				if err == nil && reply.Body.Close() == nil && reply.StatusCode == http.StatusNotFound {
					t.Logf("share %d refuses a request from %v after the command, and replies after %v", i, asked, time.Since(start))
					return
				}
			}
			t.Errorf("share %d does not refuse the link", i)
		})
	}
	visitors.Wait()
}

// checkNothingKeeps looks for the links' secrets in the metrics, the logs, the stores and the shares' state.
func checkNothingKeeps(t *testing.T, c *testcluster.Cluster, links ...string) {
	var metrics strings.Builder
	for _, n := range c.Nodes {
		address := regexp.MustCompile(`serving HTTP.*address=(\S+)`).FindStringSubmatch(read(t, n.Log))[1]
		metrics.WriteString(run(t, "curl", "--silent", "--fail", "http://"+address+"/metrics"))
	}
	has(t, metrics.String(), "dfs_node_is_leader")
	search := []string{"--recursive", "--files-with-matches", "--fixed-strings", "--devices=skip", c.Dir}
	for _, n := range c.Nodes {
		search = append(search, n.Data, n.Log)
	}
	withID, _ := testcluster.TryProgram(t, "", "grep", append(search, "-e", publiclink.IDOf(secretOf(links[0])))...)
	expect.Match(t, `(?m)\.log$`, withID) // the search finds what is there
	has(t, withID, c.Nodes[0].Data+"/")
	for _, link := range links {
		lacks(t, metrics.String(), secretOf(link))
		search = append(search, "-e", secretOf(link))
	}
	out, err := testcluster.TryProgram(t, "", "grep", search...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 {
		t.Errorf("the search for the secrets gives %v:\n%s", err, out)
	}
}
