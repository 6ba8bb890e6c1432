package release

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// poolSiteDir is where the archive of 0.3 was made. It cannot move, because disks and jobs have absolute paths.
const poolSiteDir = "/tmp/dfs-test-site-0.3"

// newSiteIn returns an empty site in a fixed directory. The caller has a /tmp of its own.
func newSiteIn(t *testing.T, dir, binary string) *site {
	t.Helper()
	must(t, os.RemoveAll(dir))
	must(t, os.Mkdir(dir, 0o700))
	return &site{t: t, binary: binary, dir: dir}
}

// withPort returns another address on the same host.
func withPort(address, port string) string {
	host, _, _ := strings.Cut(address, ":")
	return host + ":" + port
}

func recordPoolSite(t *testing.T, archive string, addresses []string, in *inbox) {
	t.Helper()
	s := newSiteIn(t, poolSiteDir, longLivedRelease(t, harness.Release03, "internal/auth/pki/ca.go"))
	s.found(addresses...)
	s.enablePool(withPort(addresses[0], "17471"))
	s.fillPool()
	s.subscribe(in)
	s.end()
	in.bodies.Clear()
	for _, name := range repositories { // nothing reads the filler, whose random bytes would not compress
		must(t, os.WriteFile(s.path(name+"/ballast"), make([]byte, 2<<20), 0o600))
	}
	pack(t, archive, s.dir, ".")
}

// TestOpensReleasedPool runs this build on the pool, quotas, jobs, notifications and repositories of release 0.3.
func TestOpensReleasedPool(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	harness.InOwnTmp(t, checkReleasedPool, "-record="+*record)
}

func checkReleasedPool(t *testing.T) {
	tree := expectedTree(t)
	addresses := storedAddresses(t, len(fixtures)+1)
	in := newInbox(t, withPort(addresses[0], "17472"))
	archive := filepath.Join("testdata", harness.Release03.Version, "site.tar.xz")
	if recording(archive) {
		recordPoolSite(t, archive, addresses, in)
	}
	s := newSiteIn(t, poolSiteDir, harness.Binary(t))
	unpack(t, archive, s.dir)
	releasedPacks := map[string][]string{}
	for _, name := range repositories { // first, because the nodes start overdue jobs at once
		checkRestores(t, s, name, tree)
		releasedPacks[name] = s.packs(name)
	}

	s.startNodes(siteNodes...)
	s.startStorageNode()
	s.waitHealthy()
	checkLongLived(t, s)
	checkScrubsAreKnown(t, s)
	checkNotifications(t, s, in)
	dir := s.mount(siteNodes[0])
	checkTree(t, tree, dir)
	checkTree(t, tree, filepath.Join(dir, ".dfs/snapshots/late"))
	checkEarlyFiles(t, filepath.Join(dir, ".dfs/snapshots/early"))
	checkQuotas(t, s, dir)
	checkPoolIsWhole(t, s)

	must(t, os.WriteFile(filepath.Join(dir, "new"), filler, 0o644))
	s.run("snapshot rm early")
	checkJobsContinue(t, s, tree)
	for name, released := range releasedPacks {
		if !slices.ContainsFunc(s.packs(name), func(pack string) bool { return slices.Contains(released, pack) }) {
			t.Errorf("the new backups in %s share no data with the release's", name)
		}
	}
	s.runAll("umount "+dir, "scrub", "fsck", "compare")
}

func (s *site) packs(repository string) []string {
	s.t.Helper()
	paths, err := filepath.Glob(s.path(repository + "/packs/*/*"))
	must(s.t, err)
	return paths
}

// readable returns the arguments that read one of a site's repositories.
func (s *site) readable(name string) string {
	if name == "encrypted" {
		return s.path(name) + " --identity " + s.path("backup.key")
	}
	return s.path(name)
}

// checkRestores reads both backups that the release has left in a repository.
func checkRestores(t *testing.T, s *site, name string, tree []string) {
	t.Helper()
	target := newSite(t, s.binary)
	target.run("backup extract --at 1 " + s.readable(name) + " / early")
	checkEarlyFiles(t, target.path("early"))
	target.found(harness.FreeAddress(t))
	target.run("restore " + s.readable(name))
	dir := target.mount(siteNodes[0])
	checkTree(t, tree, dir)
	checkQuotas(t, target, dir)
	target.run("umount " + dir)
	target.run("fsck")
	target.end()
}

// checkScrubsAreKnown covers scrub.json of the stores and of the disks.
func checkScrubsAreKnown(t *testing.T, s *site) {
	t.Helper()
	for _, n := range query[admin.Status](s, "status").Nodes {
		if n.Details == nil || n.Details.Repairs.LastScrub.IsZero() {
			t.Errorf("node %s reports no scrub: %+v", n.ID, n)
		}
	}
	for _, d := range s.waitDisks(2) {
		if d.Scrubbed.IsZero() {
			t.Errorf("disk %s reports no scrub", d.Path)
		}
	}
}

func checkNotifications(t *testing.T, s *site, in *inbox) {
	t.Helper()
	if !s.hasNotified() {
		t.Errorf("the last message is forgotten:\n%s", s.run("notify ls"))
	}
	s.run("notify test")
	in.last(t, hookPath)
	in.last(t, heartbeatPath)
}

// checkQuotas checks the quotas of fillPool through the mount at dir.
func checkQuotas(t *testing.T, s *site, dir string) {
	t.Helper()
	quotas := s.waitCounted()
	if len(quotas) != 2 || quotas[0].LimitBytes != 1<<20 || quotas[1].UsedFiles != 41 {
		t.Errorf("the quotas are %+v", quotas)
	}
	if err := os.Mkdir(filepath.Join(dir, "dir/sub/over"), 0o755); !errors.Is(err, syscall.EDQUOT) {
		t.Errorf("mkdir in a full quota: %v", err)
	}
}

// checkPoolIsWhole checks that each disk was read as it is, and not repaired from the other.
func checkPoolIsWhole(t *testing.T, s *site) {
	t.Helper()
	s.run("scrub")
	pool := query[admin.Pool](s, "pool status")
	if pool.Copies != 2 || pool.HealAfterSeconds != 3600 || pool.UsedBytes < 3<<20 {
		t.Errorf("the pool is %+v", pool)
	}
	for _, d := range s.waitDisks(2) {
		if d.Segments == 0 || d.RepairedSlots > 0 || d.PulledBytes > 0 {
			t.Errorf("a disk is %+v", d)
		}
	}
}

// checkJobsContinue runs the stored jobs, and prunes the release's backups. They have no manifest, so it first confirms
// their list, with the command that status prints.
// Whether a job has also run by itself depends on the date.
func checkJobsContinue(t *testing.T, s *site, tree []string) {
	t.Helper()
	s.runJobs()
	if kept := s.backupNumbers("plain"); len(kept) < 3 || kept[0] != 1 {
		t.Errorf("before the confirmation, the job has left the backups %v", kept)
	}
	status := query[admin.Status](s, "status")
	i := slices.IndexFunc(status.Warnings, func(w admin.Warning) bool { return w.Kind == admin.WarnJobDoubt })
	if i < 0 {
		t.Fatalf("status asks for no confirmation: %+v", status.Warnings)
	}
	_, command, _ := strings.Cut(status.Warnings[i].Next, "run: dfs ")
	s.run(command)
	s.runJobs()
	if kept := s.backupNumbers("plain"); len(kept) != 2 || kept[0] < 3 {
		t.Errorf("the job with --keep 2 has left the backups %v", kept)
	}
	if kept := s.backupNumbers("encrypted"); len(kept) < 4 {
		t.Errorf("the job that keeps all has left the backups %v", kept)
	}
	s.run("backup prune --keep 1 --leftovers encrypted")
	if kept := s.backupNumbers("encrypted"); len(kept) != 1 {
		t.Errorf("prune --keep 1 has left the backups %v", kept)
	}
	for _, name := range repositories {
		s.run("backup verify " + s.readable(name))
		out := filepath.Join(t.TempDir(), "out")
		s.run("backup extract " + s.readable(name) + " / " + out)
		checkKept(t, tree, treeFacts(t, out))
		checkFile(t, filepath.Join(out, "new"), filler)
	}
}
