package accounts

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
)

// TestOneProtocol covers dfs serve sftp --accounts. tests/browser runs on dfs serve webdav --accounts.
func TestOneProtocol(t *testing.T) {
	t.Parallel()
	s := &site{Cluster: testcluster.Start(t, testcluster.Options{Nodes: 1, Plain: true, NoPool: true})}
	anna := s.add(t, "anna")
	s.share = &harness.Share{State: t.TempDir()}
	hostKey := filepath.Join(s.share.State, "sftp_host_key")
	s.share.SFTP = s.Serve(t, "sftp", "--accounts", "--host-key", hostKey, "--cluster", s.Addresses()).Address
	session := s.sftp(t, anna)
	must(t, session.put("/anna/file", "text", os.O_CREATE))
	text, err := session.get("/anna/file")
	must(t, err)
	equal(t, text, "text")

	for command, want := range map[string]string{
		"sftp --accounts /photos":             "takes no PATH",
		"sftp --accounts --authorized-keys k": "either --accounts or --authorized-keys",
		"webdav --accounts --htpasswd users":  "either --accounts or --htpasswd",
		"webdav --accounts --insecure-listen": "accounts need TLS",
		"webdav --htpasswd users --no-tls":    "need --accounts",
	} {
		s.refused(t, want, "", strings.Fields("serve "+command+" --listen 127.0.0.1:0")...)
	}
}
