package accounts

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
)

// TestOneProtocol covers dfs serve sftp --accounts. tests/browser runs on dfs serve webdav --accounts.
func TestOneProtocol(t *testing.T) {
	t.Parallel()
	s := &site{Cluster: harness.Start(t, harness.Options{Nodes: 1})}
	anna := s.add(t, "anna")
	s.share = &harness.Share{SFTP: harness.FreeAddress(t), State: t.TempDir()}
	log := filepath.Join(s.share.State, "log")
	process := harness.StartProcess(t, log, harness.Binary(t), "serve", "sftp", "--accounts", "--listen", s.share.SFTP,
		"--host-key", filepath.Join(s.share.State, "sftp_host_key"), "--cluster", s.Addresses())
	t.Cleanup(func() { process.Stop() })
	harness.Eventually(t, time.Minute, "the share's start", func() bool {
		return strings.Contains(harness.Tail(log, 20), "serving")
	})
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
