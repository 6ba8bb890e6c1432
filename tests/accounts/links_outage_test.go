package accounts

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestLinksOnAClusterThatIsFullOrDown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Mounts: 1, Accounts: []string{"anna"},
		NodeFlags: []string{"--capacity", "64M"}})
	share := c.Share(t, "--wait", "3s")
	anna := newWeb(t, share, harness.User{Name: "anna", Password: testcluster.Password})
	visitor := newWeb(t, share, harness.User{})
	anna.want(t, 201, "PUT /anna/a", "first")
	anna.want(t, 201, "PUT /anna/b", "second")
	opened := anna.makeLink(t, "/anna/a")
	equal(t, visitor.want(t, 200, "GET "+opened, "").body, "first")

	filler := []byte(strings.Repeat("x", 256<<10))
	for i := 0; os.WriteFile(c.Mounts[0].Path(fmt.Sprint("filler", i)), filler, 0o600) == nil; i++ {
		if i == 1000 {
			t.Fatal("the store does not fill up")
		}
	}
	unopened, ended := anna.makeLink(t, "/anna/b"), anna.makeLink(t, "/anna/b")
	equal(t, visitor.want(t, 200, "GET "+ended, "").body, "second")
	c.Do(t, "link", "end", anna.url+ended)

	c.Nodes[0].Kill()
	for _, link := range []string{opened, unopened} { // a 404 would make the visitor give the address up
		has(t, visitor.want(t, http.StatusServiceUnavailable, "GET "+link, "").body, "try again later")
	}
	c.Nodes[0].Start()
	c.WaitReady()
	harness.Eventually(t, patience, "the link works again", func() bool {
		reply, err := visitor.open(t, "HEAD "+opened, nil)
		return err == nil && reply.Body.Close() == nil && reply.StatusCode == http.StatusOK
	})
	equal(t, visitor.want(t, 200, "GET "+unopened, "").body, "second")
	visitor.want(t, 404, "GET "+ended, "")
	lacks(t, read(t, share.Log), secretOf(opened))
}

// This store has neither a pool nor a standby, so only the share can notice that it is an old one.
func TestARollbackRevivesNoLink(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Accounts: []string{"anna"}})
	share, node := c.Share(t), c.Nodes[0]
	anna := newWeb(t, share, harness.User{Name: "anna", Password: testcluster.Password})
	visitor := newWeb(t, share, harness.User{})
	anna.want(t, 201, "PUT /anna/a", "first")
	link := anna.makeLink(t, "/anna/a")
	image := filepath.Join(t.TempDir(), "image")
	node.Process().Stop()
	run(t, "cp", "-a", "--sparse=always", node.Data, image)
	node.Start()
	c.WaitReady()
	anna.want(t, 200, "GET /anna/a", "")
	c.Do(t, "link", "end", anna.url+link)

	node.Process().Stop()
	must(t, os.RemoveAll(node.Data))
	run(t, "mv", image, node.Data)
	node.Start()
	c.WaitReady()
	harness.Eventually(t, patience, "the share's end", func() bool {
		if reply, err := anna.open(t, "HEAD /anna/a", nil); err == nil {
			must(t, reply.Body.Close())
		}
		return share.Process().Exited()
	})
	share.Start(t)
	visitor.want(t, 404, "GET "+link, "")
	c.Says(t, "rolled back", "link", "ls")
}
