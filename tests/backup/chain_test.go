package backup

import (
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
)

// unfinished is in the warning of dfs status about a directory without a first backup.
const unfinished = "has not finished"

// night runs the commands of a nightly script, and returns what the backup has printed.
func (d desk) night(dir string, flags ...string) string {
	d.Helper()
	out := d.dfs(0, "/roots/", append([]string{"backup", dir}, flags...)...)
	d.dfs(0, "backups kept: 1", "backup", "prune", "--keep", "1", dir)
	d.dfs(0, "is intact", "backup", "verify", dir)
	d.wantAbsent(d.dfs(0, "", "status"), unfinished)
	return out
}

func TestAChainContinuesInARepository(t *testing.T) {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Plain: true, Nodes: 1, NoPool: true})
	d := desk{t, c, c.Mount(), t.TempDir()}
	usb := d.dir + "/usb"
	harness.WriteRandom(t, d.mount.Path("data"), "data", 1, 1<<20)
	testcluster.AddToChain(t, c.Try, usb)
	_, snapshot := testcluster.AddToChain(t, c.Try, usb)
	old, files := harness.Hashes(t, d.mount.Dir), harness.Hashes(t, usb)
	d.dfs(0, "does not prune a chain", "backup", "prune", "--keep", "1", "usb")
	for words, code := range map[string]int{"job add nightly usb": 1, "init usb": 1, "mount usb .": 1, "prune --keep-daily 7 usb": 2} {
		d.dfs(code, "usb holds a chain of backups", strings.Fields("backup "+words)...)
	}

	must(t, os.WriteFile(d.mount.Path("later"), []byte("later"), 0o644))
	wantText(t, d.night("usb"), "has created an unencrypted repository in usb")
	wantText(t, d.night("usb"), "incremental")
	wantText(t, d.night("usb", "--full"), "full")
	d.wantAbsent(d.dfs(0, "backup-", "snapshot", "ls"), snapshot)
	harness.SameTree(t, "the newest backup", harness.Hashes(t, d.mount.Dir), c.BackupHashes(t, usb))

	d.dfs(0, "dfs backup ls --chain usb", "backup", "ls", "usb")
	d.dfs(0, "since 1", "backup", "ls", "--chain", "usb")
	d.dfs(0, "000002.dfsb: the incremental backup", "backup", "verify", "--chain", "usb")
	d.dfs(2, "exclude each other", "backup", "verify", "--chain", "--percent", "5", "usb")
	d.dfs(0, "no file has lost data", "restore", "--lost", "--chain", "usb")
	harness.SameTree(t, "the chain's last backup", old, c.BackupHashes(t, "--chain", usb))
	now := harness.Hashes(t, usb)
	for name, hash := range files {
		if now[name] != hash {
			t.Errorf("%s has changed", name)
		}
	}
	c.CheckNoErrorLogged()
}

func forgottenRecipient(d desk) {
	recipient := strings.TrimSpace(d.dfs(0, "age1", "backup", "keygen", "key"))
	testcluster.AddToChain(d.T, d.cluster.Try, d.dir, "-r", recipient)
	for _, flag := range []string{"--full", "--json", "--no-encryption"} {
		d.dfs(1, "--full --no-encryption", "backup", flag, ".")
	}
	d.dfs(2, "exclude each other", "backup", "--full", "--no-encryption", "-r", recipient, ".")
	d.wantNames(d.dir, "000001.dfsb 000001.passed-fsck directory.json key")
	d.dfs(4, unfinished, "status", "--strict")
	wantText(d.T, d.night(".", "-r", recipient), "an encrypted repository")
	d.night(".")
	d.dfs(0, "encrypted", "backup", "ls", ".")
}

func noRoomBesideAChain(d desk) {
	disk := smalldisk.New(d.T, "3m")
	resize := func(size string) { must(d.T, unix.Mount("none", disk, "tmpfs", unix.MS_REMOUNT, "size="+size)) }
	testcluster.AddToChain(d.T, d.cluster.Try, disk)
	d.dfs(1, "Make room", "backup", disk)
	d.wantNames(disk, "000001.dfsb 000001.passed-fsck directory.json")
	d.dfs(4, unfinished, "status", "--strict")
	d.dfs(0, "is intact", "backup", "verify", disk)

	resize("5m") // enough by the estimate, but the repository also has its filler
	d.dfs(1, "is full", "backup", disk)
	d.dfs(4, unfinished, "status", "--strict")
	for _, words := range [][]string{{"backup", "extract", disk, "/", "out"}, {"backup", "mount", disk, "."}, {"restore", disk}} {
		d.wantAbsent(d.dfs(1, "--chain", words...), "make one")
	}
	harness.SameTree(d.T, "extracted", harness.Hashes(d.T, d.mount.Dir), d.cluster.BackupHashes(d.T, "--chain", disk))
	resize("8m")
	d.night(disk)
}

// killedSwitch kills the first run after it has created the repository. The rate limit keeps it from finishing.
func killedSwitch(d desk) {
	testcluster.AddToChain(d.T, d.cluster.Try, d.dir)
	_, snapshot := testcluster.AddToChain(d.T, d.cluster.Try, d.dir)
	run := command(d.T, d.cluster, "backup", "--limit-rate", "16K", d.dir)
	must(d.T, run.Start())
	harness.Eventually(d.T, time.Minute, "the repository", func() bool {
		_, err := os.Stat(d.dir + "/config")
		return err == nil
	})
	must(d.T, run.Process.Kill())
	_ = run.Wait() // reports the signal
	d.dfs(1, "--chain", "backup", "verify", ".")
	d.dfs(0, "is intact", "backup", "verify", "--chain", ".")
	d.night(".")
	d.wantAbsent(d.dfs(0, "", "snapshot", "ls"), snapshot)
}
