package backup

import (
	"os"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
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
	target, chain := d.dir+"/repository", d.dir+"/chain"
	d.dfs(0, "", "backup", "init", target)
	d.wantAbsent(d.dfs(0, "", "backup", target), "fsck")
	testcluster.AddToChain(t, c.Try, chain)
	d.wantAbsent(status(), warning)
	c.CheckNoErrorLogged()

	destroyInode(t, c, m.Path("photos"))
	d.dfs(0, warning, "backup", "--full", target)
	d.dfs(0, "", "backup", "prune", "--keep", "1", target)
	testcluster.AddToChain(t, c.Try, chain)
	must(t, os.Rename(chain+"/000002.passed-fsck", chain+"/000002.failed-fsck"))
	for _, dir := range []string{target, chain} {
		d.dfs(0, "failed fsck", "backup", "ls", dir)
		d.dfs(0, warning, "backup", "verify", dir)
		harness.SameTree(t, "the last sound backup", want, c.BackupHashes(t, "--at", "1", dir))
	}
	d.dfs(0, warning, "backup", "-")
	wantText(t, status(), warning)

	c.Run("fsck", "--repair")
	d.dfs(0, "", "backup", target)
	d.wantAbsent(status(), warning)
	d.dfs(0, "backups kept: 1", "backup", "prune", "--keep", "1", target)
}
