package release

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
)

// archivedDir stands for a site's directory in an archive of openSite.
const archivedDir = "/archived-site"

// The numbers for the storedAddresses of the archives of 0.4 to 0.9. The lower ones belong to older archives.
const (
	paritySite = 6 + iota
	conversionSite
	householdSite
	pageSite
	encryptedSite
	absenceSite
	oneBoxSite
	standbySite
	oldStoreSite
	linkSite
	secretBundleSite
)

// lifetimeFiles has the files for longLivedRelease, by the release's version. The archives of 0.8 need no such
// change: they have only the certificate of a member, which renews it even after its expiry.
var lifetimeFiles = map[string][]string{
	"0.4": {"internal/auth/pki/ca.go", "internal/cli/serve/davd/certificate.go"},
	"0.5": {"internal/auth/pki/ca.go", "internal/serve/davd/certificate.go", "internal/serve/davd/cookies.go"},
	"0.7": {"internal/auth/pki/ca.go"},
	"0.9": {"internal/auth/pki/ca.go", "share/davd/certificate.go", "node/accounts/link_service.go"},
}

// pack archives files in dir. args are their names, after any flags for tar.
func pack(t *testing.T, archive, dir string, args ...string) {
	t.Helper()
	smalldisk.Run(t, "tar", append([]string{"--sparse", "--numeric-owner", "-cJf", archive, "-C", dir}, args...)...)
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	smalldisk.Run(t, "tar", "-xJf", archive, "-C", dir)
}

// openSite unpacks a site of a release for this build. With -record, fill first makes that site with the release.
// It must end all processes.
func openSite(t *testing.T, r harness.Release, name string, fill func(s *site)) *site {
	t.Helper()
	return unpackSite(t, archiveSite(t, r, name, fill), harness.Binary(t))
}

// archiveSite is the first half of openSite. It returns the archive's path.
func archiveSite(t *testing.T, r harness.Release, name string, fill func(s *site)) string {
	t.Helper()
	archive := filepath.Join("testdata", r.Version, name+".tar.xz")
	if recording(archive) {
		recordApart(t, func(t *testing.T) {
			s := newSite(t, r.Binary(t))
			if files := lifetimeFiles[r.Version]; files != nil {
				s.binary = longLivedRelease(t, r, files...)
			}
			fill(s)
			s.changePaths(s.dir, archivedDir)
			pack(t, archive, s.dir, "--exclude=data/ballast", ".")
		})
	}
	return archive
}

func unpackSite(t *testing.T, archive, binary string) *site {
	t.Helper()
	s := newSite(t, binary)
	unpack(t, archive, s.dir)
	s.changePaths(archivedDir, s.dir)
	return s
}

// changePaths replaces a directory in the configurations, and in the nodes' lists of disks.
func (s *site) changePaths(from, to string) {
	s.t.Helper()
	change := func(text []byte) []byte { return bytes.ReplaceAll(text, []byte(from), []byte(to)) }
	s.rewrite("*/dfs.yaml", change)
	s.rewrite("*/data/disks.json", func(text []byte) []byte {
		const magic, version = "dfs-disks", 1
		var body json.RawMessage
		must(s.t, jsonfile.Decode(text, magic, version, &body))
		text, err := jsonfile.Encode(magic, version, json.RawMessage(change(body)))
		must(s.t, err)
		return text
	})
}

func (s *site) rewrite(pattern string, change func([]byte) []byte) {
	s.t.Helper()
	for _, name := range s.glob(pattern) {
		must(s.t, os.WriteFile(s.path(name), change(s.read(name)), 0o600))
	}
}

// glob returns the site's files that match a pattern, without the site's directory.
func (s *site) glob(pattern string) []string {
	s.t.Helper()
	names, err := fs.Glob(os.DirFS(s.dir), pattern)
	must(s.t, err)
	return names
}

func (s *site) read(name string) []byte {
	s.t.Helper()
	data, err := os.ReadFile(s.path(name))
	must(s.t, err)
	return data
}
