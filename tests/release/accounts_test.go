package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/auth/account"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl\n"

func keyFile(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key.pub")
	must(t, os.WriteFile(file, []byte(publicKey), 0o644))
	return file
}

// hasText reports whether a file below dir contains text.
func hasText(t *testing.T, dir, text string) bool {
	t.Helper()
	grep := exec.Command("grep", "-rqF", text, dir)
	if out, err := grep.CombinedOutput(); err != nil && grep.ProcessState.ExitCode() != 1 {
		t.Logf("grep: %v: %s", err, out) // a running node removes files
	}
	return grep.ProcessState.Success()
}

// checkAccountsAreStored looks at the feature, the folders and the catalog's entries.
func checkAccountsAreStored(t *testing.T, c *harness.Cluster, want bool) {
	t.Helper()
	_, missing := c.Try("stat", account.Root)
	for what, got := range map[string]bool{
		"the feature": slices.Contains(upgradeStatus(t, c).Active, "accounts"),
		"the folder":  missing == nil,
		"an entry":    hasText(t, c.WaitLeader().Data, "dfs-account"),
	} {
		if got != want {
			t.Fatalf("%s exists: %t, want %t", what, got, want)
		}
	}
}

// TestAccountsWaitForTheUpgrade tries to add an account at each stage of an upgrade from the last release without them.
func TestAccountsWaitForTheUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	release, current := binaryInTurn(t, harness.Release03), harness.Binary(t)
	const isOld = "runs dfs 57b2533"
	c := startWith(t, release, 3, smallLog...)
	user := func(args ...string) []string {
		return slices.Concat([]string{"user"}, args, []string{"-c", c.Addresses()})
	}
	add := user("add", "anna", "--quota", "1M", "--key", keyFile(t))
	old := c.Mount()

	c.UseBinary(current)
	serve := []string{"serve", "accounts", "--sftp-listen", harness.FreeAddress(t), "--webdav-listen", harness.FreeAddress(t),
		"--state", t.TempDir(), "-c", c.Addresses()}
	for _, command := range [][]string{add, user("ls"), user("rm", "anna"), serve} {
		mustRefuse(t, c, command, "upgrade every node")
	}

	last := c.Nodes[2]
	restartAs(t, c, current, c.Nodes[:2]...)
	harness.Eventually(t, time.Minute, "this build to lead", func() bool {
		if c.WaitLeader() == last {
			restartAs(t, c, release, last) // a leader that stops hands over
		}
		return c.WaitLeader() != last
	})
	c.UseBinary(current)
	mustRefuse(t, c, add, "node c "+isOld, "upgrade it first")
	stopCleanly(t, last)
	mustRefuse(t, c, add, "node c does not reply")
	last.Start()
	c.WaitReady()
	mustRefuse(t, c, add, old.Dir, isOld)
	old.Unmount()

	c.Run("upgrade", "finish")
	c.Run("user", "ls")
	mustRefuse(t, c, user("add", "anna", "--adopt", "--key", keyFile(t)), "to adopt")
	checkAccountsAreStored(t, c, false)

	c.Run(add...)
	checkAccountsAreStored(t, c, true)
	full := c.Mount()
	c.UseBinary(release)
	mustRefuse(t, c, []string{"mount", "--foreground", c.Addresses(), t.TempDir()}, isOld)
	thin := c.Mount("-o", "via")
	checkSharing(t, "home/anna/file", full, thin)
	full.Unmount()
	thin.Unmount()
	c.UseBinary(current)
	c.Check()
}

// TestReleasesBesideAccounts has the releases' clients, storage node and restore work with a site that has an account,
// and a certificate of the role share.
func TestReleasesBesideAccounts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	release, current := binaryInTurn(t, harness.Release03), harness.Binary(t)
	s, key := newSite(t, release), keyFile(t)
	s.found(harness.FreeAddress(t))
	s.run("login --config guest --name guest " + s.run("token create --role client --uid 70001 --gid 70001"))
	s.restartAs(current)
	s.binary = release
	s.addDisks(harness.FreeAddress(t))

	s.binary = current
	if _, err := s.try("token create --role share"); err == nil || !strings.Contains(err.Error(), "needs accounts") {
		t.Fatalf("a share's token before the first account: %v", err)
	}
	s.run("user add anna --quota 100M --key " + key)
	s.run("login --config share --name box " + s.run("token create --role share"))
	harness.Eventually(t, time.Minute, "the storage node to store the share's certificate", func() bool {
		return hasText(t, s.path(storageNode), "share@box")
	})

	home := account.Home("anna")
	must(t, os.WriteFile(s.path("file"), filler, 0o644))
	s.binary = release
	s.processes[1].Stop()
	s.startStorageNode()
	s.waitDisks(2)
	s.waitHealthy()
	if list := s.run("cert ls"); !strings.Contains(list, "share@box") {
		t.Errorf("the release lists:\n%s", list)
	}
	for _, r := range harness.Releases[1:] { // 0.1 has no TLS
		if hasItsTurn(r) {
			s.binary = r.Binary(t)
			s.run("cp --config guest file dfs:" + home + "/" + r.Version)
		}
	}

	s.binary = current
	s.run("backup init plain")
	s.run("backup plain")
	target := newSite(t, release)
	target.found(harness.FreeAddress(t))
	target.run("restore " + s.path("plain"))
	target.restartAs(current)
	if out := target.run("user add anna --adopt --key " + key); !strings.Contains(out, "uid 70001") {
		t.Errorf("the adoption prints %q", out)
	}
	if users := query[[]struct{ Quota admin.Quota }](target, "user ls"); len(users) != 1 || users[0].Quota.LimitBytes != 100<<20 {
		t.Errorf("the quota is lost: %+v", users)
	}
	target.run("cp dfs:" + home + "/0.3 restored")
	checkFile(t, target.path("restored"), filler)
}
