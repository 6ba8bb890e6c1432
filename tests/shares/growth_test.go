package shares

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestFailoverToLaterNodes starts clients whose logins know only the first node, before and after two more join.
func TestFailoverToLaterNodes(t *testing.T) {
	tier.Long(t)
	s := newSite(t, 1)
	s.mount.Unmount()
	older := s.login(t, "older")
	mountConfig := s.login(t, "mount")
	sftp := s.serve(t, "sftp", "/sftp")
	webdav := s.serve(t, "webdav", "/webdav")
	nine := s.serve(t, "9p", "/9p")
	mount := s.Mount("--config", mountConfig)
	first := s.Nodes[0]
	for _, id := range []string{"b", "c"} {
		s.WaitVoter(s.Add(id))
	}
	late := s.serve(t, "sftp", "/sftp", "--config", older)
	for _, config := range []string{s.config, mountConfig} {
		harness.Eventually(t, patience, "the news of the last node", func() bool {
			return strings.Contains(storedMembers(t, config), s.Nodes[2].Address)
		})
	}
	first.Kill()

	t.Run("sftp", func(t *testing.T) { sftp.sftp(t, "put "+s.htpasswd) })
	t.Run("older login", func(t *testing.T) { late.sftp(t, "get history") })
	t.Run("webdav", func(t *testing.T) { webdav.request(t, 201, "PUT new", "text") })
	t.Run("9p", func(t *testing.T) {
		root, _ := nine.attach(t)
		must(t, upload9P(root, s.htpasswd))
	})
	t.Run("mount", func(t *testing.T) { equal(t, read(t, mount.Path("sftp/history")), "now") })
	t.Run("restart", func(t *testing.T) { s.serve(t, "sftp", "/sftp").sftp(t, "get history") })
}

func storedMembers(t *testing.T, config string) (text string) {
	must(t, filepath.WalkDir(config, func(path string, _ os.DirEntry, err error) error {
		if filepath.Base(path) == "members" {
			text = read(t, path)
		}
		return err
	}))
	return text
}
