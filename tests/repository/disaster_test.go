package repository

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

func (d desk) wantBackups(count int) {
	d.Helper()
	if roots := d.glob(d.dir + "/r/roots/*.2"); len(roots) != count {
		d.Fatalf("want %d backups: %v", count, roots)
	}
}

func (d desk) onNewCluster() desk {
	d.cluster = harness.Start(d.T, harness.Options{Nodes: 1})
	return d
}

func TestBackupsSurviveMistakes(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1})
	m := c.Mount()
	for name, run := range map[string]func(desk){"job before restore": jobBeforeRestore, "trial restore": trialRestore,
		"never mounted": neverMounted, "routines": routines, "second job": secondJob, "vanished root": vanishedRoot,
		"retry": retryAfterBackup, "failing lstat": failingLstat} {
		t.Run(name, func(t *testing.T) {
			d := desk{T: t, cluster: c, mount: m, dir: t.TempDir()}
			d.dfs(0, "", "backup", "init", "-r", d.dfs(0, "age1", "backup", "keygen", "backup.key"), "r")
			harness.WriteRandom(t, m.Path(name), name, 1, 64<<10)
			d.dfs(0, "", "backup", "r")
			run(d)
		})
	}
}

func addNightly() string { return "add nightly r --keep 1 --at " + laterToday() }

func jobBeforeRestore(d desk) {
	d = d.onNewCluster()
	d.cluster.Mount().Unmount()
	_, advice, _ := strings.Cut(d.job(1, "--allow-foreign", addNightly()), "run: dfs ")
	d.job(0, "[]", "ls --json")
	d.dfs(1, "dfs restore", "backup", "r")
	d.dfs(0, "restored", strings.Fields(strings.ReplaceAll(advice, "'", ""))...)
	d.job(0, "", addNightly())
	d.job(0, "good backup", "run nightly")
	d.wantBackups(1)
	d.dfs(0, "", "backup", "extract", "-i", "backup.key", "r", "/", "out")
	d.wantTree(d.dir + "/out")
}

func trialRestore(d desk) {
	trial := d.onNewCluster()
	trial.dfs(0, "restored", "restore", "-i", "backup.key", "r")
	trial.job(0, "", addNightly())
	d.dfs(0, "", "backup", "r")
	trial.job(1, "newer than this cluster's state", "run nightly")
	trial.job(1, "newer than this cluster's state", addNightly())
	trial.job(0, "", addNightly()+" --allow-foreign")
	d.await("the retry that new settings start", func() bool { return !trial.onlyJob().LastGood.IsZero() })
	d.wantBackups(3)
	d.dfs(0, ": 1,2", "backup", "ls", "r")
	trial.job(0, "", addNightly()+" --allow-foreign=false")
	trial.job(0, "another file system", "run nightly")
	trial.dfs(0, "backup_job_doubt", "status", "--json")
	d.dfs(0, "removed backup 4", "backup", "prune", "--forget", "4", "r")
	d.wantBackups(2)

	trial.dfs(0, "", "backup", "--allow-foreign", "r")
	d.dfs(0, "", "backup", "r")
	d.dfs(1, "--at", "backup", "extract", "-i", "backup.key", "r", "/", "either")
	d.onNewCluster().dfs(1, "--at", "restore", "-i", "backup.key", "r")
}

func neverMounted(d desk) {
	d = d.onNewCluster()
	d.dfs(0, "", "backup", "init", "empty")
	d.job(0, "", "add j empty --at "+laterToday())
	d.job(1, "nothing to back up", "run j")
	if j := d.onlyJob(); j.Error != "" {
		d.Errorf("an empty cluster makes the job fail: %s", j.Error)
	}
	d.dfs(0, "restored", "restore", "-i", "backup.key", "r")
}

func routines(d desk) {
	d = d.onNewCluster()
	doctor := func() string {
		out, _ := d.command("doctor").Output() // the exit code depends on the machine
		return string(out)
	}
	schedule := "snapshot schedule -c " + d.cluster.Addresses() + " --hourly 24 --daily 7 --weekly 4"
	for _, out := range []string{d.dfs(0, "restored", "restore", "-i", "backup.key", "r"), doctor()} {
		for _, command := range []string{"backup job add", schedule, "notify add"} {
			if !strings.Contains(out, "dfs "+command) {
				d.Errorf("no word of dfs %s in:\n%s", command, out)
			}
		}
	}
	d.dfs(0, "no: nobody is told", "status", "--strict")
	d.job(0, "", addNightly())
	d.dfs(0, "", strings.Fields(schedule)...)
	d.subscribe()
	d.dfs(0, "yes: you are told by", "status")
	harness.Eventually(d.T, time.Minute, "the first scheduled snapshot in status", func() bool {
		return strings.Contains(d.dfs(0, `"risk": "deletion"`, "status", "--json"), `"fact": "snapshot `)
	})
	if out := doctor(); !strings.Contains(out, "the cluster has a backup job") {
		d.Errorf("with all three:\n%s", out)
	}
}

func secondJob(d desk) {
	s := targettest.SFTP(d.T, d.dir, "-d "+d.dir) // in place of the home
	d.env = s.Environ()
	must(d.T, os.Symlink("r", d.dir+"/link"))
	d.job(0, "", addNightly())
	defer d.job(0, "", "rm nightly")
	for _, alias := range []string{"link", s.URL("r"), strings.Replace(s.URL("r"), d.dir, "/~", 1)} {
		d.job(1, "dfs backup job rm -c "+d.cluster.Addresses()+" nightly", "add second "+alias+" --keep 1 --at "+laterToday())
	}
}

func vanishedRoot(d desk) {
	harness.WriteRandom(d.T, d.mount.Path("later"), "later", 1, 64<<10)
	d.dfs(0, "", "backup", "r")
	roots := d.glob(d.dir + "/r/roots/000002*")
	for _, root := range roots {
		must(d.T, os.Rename(root, d.dir+"/"+filepath.Base(root)))
	}
	d.dfs(1, "nothing is removed", "backup", "prune", "--keep", "7", "r")
	d.dfs(1, "--at", "backup", "extract", "-i", "backup.key", "r", "/", "out")
	for _, root := range roots {
		must(d.T, os.Rename(d.dir+"/"+filepath.Base(root), root))
	}
	d.dfs(0, "backup 2 of", "backup", "verify", "r")
}

// failingLstat has OpenSSH omit both copies of the newest root from its listings.
func failingLstat(d desk) {
	for _, name := range []string{"second", "third"} {
		harness.WriteRandom(d.T, d.mount.Path(name), name, 1, 64<<10)
		d.dfs(0, "", "backup", "r")
	}
	disk := newFaultyDisk(d.T, d.dir)
	disk.set(diskFault{badInode: filepath.Base(d.glob(d.dir + "/r/roots/000003*")[0])})
	s := targettest.SFTP(d.T, disk.dir, "")
	d.env = s.Environ()
	d.dfs(1, "nothing is removed", "backup", "prune", "--keep", "7", s.URL("r"))
	for _, manifest := range d.glob(d.dir + "/r/config.manifest*") { // release 0.3 writes none
		must(d.T, os.Remove(manifest))
	}
	d.dfs(0, "until you confirm the list", "backup", "prune", "--keep", "7", s.URL("r"))
	d.dfs(0, "backup 3 of", "backup", "verify", "r")
}

// retryAfterBackup makes the reading of a pack fail in a way that is no damage: the pack is a link to itself.
func retryAfterBackup(d desk) {
	pack := d.glob(d.dir + "/r/packs/*/*")[0]
	d.dfs(0, "", "backup", "--full", "r")
	must(d.T, os.Rename(pack, d.dir+"/pack"))
	must(d.T, os.Symlink(filepath.Base(pack), pack))
	d.job(0, "", addNightly())
	defer d.job(0, "", "rm nightly")
	for range 3 {
		d.job(1, "verifying", "run nightly")
		d.wantBackups(3)
	}
	must(d.T, os.Rename(d.dir+"/pack", pack))
	d.job(0, "good backup", "run nightly")
	d.dfs(0, "-000004", "backup", "ls", "r")
	d.job(2, "all, new or none", addNightly()+" --read-back some")
	d.job(0, "", addNightly()+" --read-back none")
	d.job(0, "has not read it back", "run nightly")
	d.dfs(0, "nightly: unverified; last unverified backup", "status")
	d.job(0, "(not read back)", "ls")
}

func TestJobOutlivesARecovery(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	c.Mount().Unmount()
	d, survivor := desk{T: t, cluster: c, dir: t.TempDir()}, c.Nodes[0]
	d.dfs(0, "", "backup", "init", "r")
	d.job(0, "", addNightly()+" --node "+survivor.ID)
	d.job(0, "good backup", "run nightly")
	c.WaitApplied()
	for _, n := range c.Nodes {
		n.Kill()
	}
	d.dfs(0, "", "node", "recover", "--data", survivor.Data, "--yes")
	c.Nodes = c.Nodes[:1]
	survivor.Start()
	d.await("a leader", func() bool { return c.StatusOf(survivor).Role == "leader" })
	d.job(0, "good backup", "run nightly")
	d.wantBackups(1)
}
