package release

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// longerLifetimes changes the constants for the certificates of a cluster and of a share, for a browser's login, and for
// a public link.
var longerLifetimes = strings.NewReplacer(
	"Lifetime = 365 *", "Lifetime = 200 * 365 *", "ownCertificateYears = 20\n", "ownCertificateYears = 200\n",
	"cookieLife = 30 *", "cookieLife = 200 * 365 *", "AddDate(0, 0, int(in.GetDays()))", "AddDate(200, 0, 0)")

// longLivedRelease builds a release with one change: its certificates and logins last 200 years, so the archive does not
// expire. The named files of its source tree have their lifetimes.
func longLivedRelease(t *testing.T, r harness.Release, files ...string) string {
	t.Helper()
	source, dir := r.Source(t), t.TempDir()
	replace := map[string]string{}
	for _, file := range files {
		original, changed := filepath.Join(source, file), filepath.Join(dir, filepath.Base(file))
		text, err := os.ReadFile(original)
		must(t, err)
		must(t, os.WriteFile(changed, []byte(longerLifetimes.Replace(string(text))), 0o644))
		replace[original] = changed
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	overlay, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "dfs")
	must(t, os.WriteFile(overlay, text, 0o644))
	_, err = output(source, "go", "build", "-buildvcs=false", "-ldflags=-w", "-overlay", overlay, "-o", binary, "./cmd/dfs")
	must(t, err)
	return binary
}

// recordSite archives a filled site.
func recordSite(t *testing.T, archive string, addresses []string) {
	t.Helper()
	s := newSite(t, longLivedRelease(t, harness.Release02, "internal/pki/ca.go"))
	s.found(addresses...)
	s.fill()
	s.end()
	for _, name := range siteNodes { // a relative data directory lets the site move
		_, err := output(s.path(name), "sed", "-i", "s|"+s.path(name)+"/||", "dfs.yaml")
		must(t, err)
	}
	pack(t, archive, s.dir, ".")
}

// TestOpensReleasedSite runs this build on the configurations, data directories and backups of release 0.2.
func TestOpensReleasedSite(t *testing.T) {
	machine.Need(t, machine.FUSE)
	tree := expectedTree(t)
	t.Parallel()
	addresses := storedAddresses(t, len(fixtures))
	archive := filepath.Join("testdata", harness.Release02.Version, "site.tar.xz")
	if recording(archive) {
		recordSite(t, archive, addresses)
	}
	s := newSite(t, harness.Binary(t))
	unpack(t, archive, s.dir)
	s.startNodes(siteNodes...)
	s.waitHealthy()
	checkLogins(t, s)
	dir := s.mount("desk")
	checkTree(t, tree, dir)
	checkTree(t, tree, filepath.Join(dir, ".dfs/snapshots/late"))
	checkEarlyFiles(t, filepath.Join(dir, ".dfs/snapshots/early"))
	if weekly := query[admin.SnapshotStatus](s, "snapshot schedule").Schedule.Weekly; weekly != 2 {
		t.Errorf("the schedule keeps %d weekly snapshots, want 2", weekly)
	}

	must(t, os.WriteFile(filepath.Join(dir, "large"), pattern("new", 100_000), 0o644))
	s.run("snapshot rm early")
	s.runAll("backup plain", "backup encrypted --recipient "+s.recipient())
	if list := s.run("snapshot ls"); strings.Count(list, "backup-") != 2 {
		t.Errorf("the snapshots of the chains have stayed:\n%s", list)
	}
	for _, chain := range []string{"plain", "encrypted"} {
		checkChain(t, s, chain, tree)
	}
	s.runAll("umount "+dir, "scrub", "fsck", "compare")
}

func checkLongLived(t *testing.T, s *site) {
	t.Helper()
	for _, c := range query[[]admin.Certificate](s, "cert ls") {
		if c.Expires.Year() < 2200 {
			t.Errorf("the archive stops working on %v, when the certificate of %s expires", c.Expires, c.Name)
		}
	}
}

func checkLogins(t *testing.T, s *site) {
	t.Helper()
	checkLongLived(t, s)
	if got := s.run("read --config guest /size-1"); got != string(pattern("dir/size-1", 1)) {
		t.Errorf("the client reads %q in its subtree", got)
	}
	for line, cause := range map[string]string{
		"mkdir --config guest /new": "read-only", "ls --config stolen --wait 2s /": "revoked",
	} {
		if _, err := s.try(line); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("dfs %s: %v; want a refusal with %q", line, err, cause)
		}
	}
}

// checkEarlyFiles checks what writeLargeFiles wrote.
func checkEarlyFiles(t *testing.T, dir string) {
	t.Helper()
	for name, size := range largeFiles {
		checkFile(t, filepath.Join(dir, name), pattern(name, size))
	}
}

// checkChain reads the release's full and incremental backups, and this build's in the repository beside them.
func checkChain(t *testing.T, s *site, chain string, tree []string) {
	t.Helper()
	s.runAll("backup verify "+chain, "backup verify --chain "+chain)
	from := s.path(chain)
	if chain == "encrypted" {
		from += " --identity " + s.path("backup.key")
	}
	target := newSite(t, s.binary)
	target.run("backup extract --chain --at 1 " + from + " / early")
	checkEarlyFiles(t, target.path("early"))
	target.run("backup extract " + from + " /large newest")
	checkFile(t, target.path("newest"), pattern("new", 100_000))
	target.found(harness.FreeAddress(t))
	target.run("restore --chain " + from)
	dir := target.mount(siteNodes[0])
	checkTree(t, tree, dir)
	target.run("umount " + dir)
}
