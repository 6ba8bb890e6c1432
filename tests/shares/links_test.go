package shares

import (
	"encoding/json"
	"path"
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestTheManualsNginxLogsNoPublicLink(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program("nginx"), machine.Program("curl"))
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Accounts: []string{"anna"}})
	location := regexp.MustCompile(`(?s)    location .*?\n    }`).FindString(read(t, "../../docs/guides/other-servers.md"))
	t.Run("with a prefix", func(t *testing.T) { testLinkBehindNginx(t, c, location, "/dav", "--prefix", "/dav") })
	t.Run("without", func(t *testing.T) { testLinkBehindNginx(t, c, strings.Replace(location, "/dav/", "/", 1), "") })
}

func testLinkBehindNginx(t *testing.T, c *testcluster.Cluster, location, prefix string, flags ...string) {
	back := c.Share(t, append(flags, "--no-tls", "--trusted-proxy", "127.0.0.1")...)
	logs := t.TempDir()
	front := new(share).behindNginx(t, "access_log "+logs+"/access; error_log "+logs+"/error;\n"+
		strings.ReplaceAll(location, "127.0.0.1:8080", back.WebDAV))
	curl := func(target string, flags ...string) string {
		return run(t, "curl", append(flags, "--silent", "--show-error", "http://"+front.addr+target)...)
	}
	const login = "anna:" + testcluster.Password
	curl(prefix+"/anna/note", "--user", login, "--fail", "--request", "PUT", "--data", "hello")
	var link struct{ Href string }
	must(t, json.Unmarshal([]byte(curl(prefix+"/anna/note?link", "--user", login, "--fail", "--data", "days=1")), &link))
	equal(t, curl(link.Href), "hello")

	back.Process().Stop()
	has(t, curl(link.Href), "502 Bad Gateway")
	curl(prefix + "/anna/last")
	for _, log := range []string{logs + "/access", logs + "/error"} {
		harness.Eventually(t, patience, "the last request in "+log, func() bool {
			return strings.Contains(read(t, log), "/anna/last")
		})
		if text := read(t, log); strings.Contains(text, path.Base(path.Dir(link.Href))) {
			t.Errorf("%s has the secret:\n%s", log, text)
		}
	}
}
