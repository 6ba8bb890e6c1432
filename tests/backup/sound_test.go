package backup

import (
	"os"
	"testing"

	"dfs/internal/testing/machine"
	"dfs/internal/testing/testcluster"
	"dfs/tests/harness"
)

func TestBackupsOfADamagedFileSystem(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Plain: true, Nodes: 1, NoPool: true})
	m := c.Mount()
	d := desk{t, c, m, t.TempDir()}
	status := func() string {
		out, _ := c.Try("status") // a warning changes the exit code
		return out
	}
	const warning = "holds a damaged file system"
	must(t, os.Mkdir(m.Path("photos"), 0o755))
	harness.WriteRandom(t, m.Path("photos/one"), "one", 1, 1<<20)
	want := harness.Hashes(t, m.Dir)
	targets := []string{d.dir + "/repository", d.dir + "/chain"}
	d.dfs(0, "", "backup", "init", targets[0])
	testcluster.BeginChain(t, targets[1])
	for _, target := range targets {
		d.wantAbsent(d.dfs(0, "", "backup", target), "fsck")
	}
	d.wantAbsent(status(), warning)
	c.CheckNoErrorLogged()

	destroyInode(t, c, m.Path("photos"))
	for _, target := range targets {
		d.dfs(0, warning, "backup", "--full", target)
		d.dfs(0, "failed fsck", "backup", "ls", target)
		d.dfs(0, warning, "backup", "verify", target)
		d.dfs(0, "", "backup", "prune", "--keep", "1", target)
		harness.SameTree(t, "the last sound backup", want, c.BackupHashes(t, "--at", "1", target))
	}
	d.dfs(0, warning, "backup", "-")
	wantText(t, status(), warning)

	c.Run("fsck", "--repair")
	d.dfs(0, "", "backup", targets[0])
	d.wantAbsent(status(), warning)
	d.dfs(0, "backups kept: 1", "backup", "prune", "--keep", "1", targets[0])
}
