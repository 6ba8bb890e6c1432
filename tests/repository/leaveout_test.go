package repository

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

const filmTotals = "1 file (40.0 MiB)"

// TestFilmsAreLeftOut has a film that fits neither the target nor the cluster of the restore.
func TestFilmsAreLeftOut(t *testing.T) {
	t.Parallel()
	machine.Need(t, machine.FUSE)
	d := newDesk(t, harness.Options{Pool: &harness.Pool{}})
	must(t, os.Mkdir(d.mount.Path("films"), 0o755))
	expect.WriteFile(t, d.mount.Path("films/list"), "small")
	harness.WriteRandom(t, d.mount.Path("photo"), "photo", 1, 1<<20)
	kept := harness.Hashes(t, d.mount.Dir)
	harness.WriteRandom(t, d.mount.Path("films/film"), "film", 2, 40<<20)
	d.cluster.WaitPool("pooled data", func(p report.Pool) bool { return p.UsedBytes > 0 })

	byHand := smalldisk.New(t, "24m") + "/r"
	expect.Contains(t, d.dfs(1, "is full", "backup", byHand), "MiB  /films\n", "with --leave-out /films")
	inMount := d
	inMount.dir, inMount.env = d.mount.Path("films"), []string{"PWD=" + d.mount.Path("films")}
	inMount.dfs(0, "left out: "+filmTotals, "backup", "--leave-out", ".", byHand)
	d.dfs(0, "leaves out "+filmTotals, "backup", "ls", byHand)

	r := smalldisk.New(t, "10m") + "/r"
	jobLeavesFilmsOut(d, r)
	d.dfs(0, "not extracted: "+filmTotals, "backup", "extract", r, "/", "out")
	harness.SameTree(t, "the extract", kept, harness.Hashes(t, d.dir+"/out"))
	d.dfs(0, `"left_out"`, "backup", "extract", "--json", r, "/films", "folder")
	d.dfs(1, "--leave-out", "backup", "extract", r, "/films/film", "film")
	filmGivesEIO(d, r)

	d.cluster = harness.Start(t, harness.Options{Nodes: 1, Args: []string{"--capacity", "32M"}})
	d.dfs(0, "not restored: "+filmTotals, "restore", r)
	harness.SameTree(t, "the restore", kept, harness.Hashes(t, d.cluster.Mount().Dir))
	d.cluster.Check()
}

func jobLeavesFilmsOut(d desk, r string) {
	add := "add j " + r
	d.dfs(0, "", "backup", "init", r)
	d.job(0, "", add+" --at "+laterToday())
	d.job(1, " j "+r+" --leave-out /films", "run j")
	d.job(0, "MiB  /films\n", "ls")
	must(d.T, os.Symlink(".", d.mount.Path("link")))
	out := d.job(2, "--yes", add+" --leave-out /films --leave-out /link/films --leave-out /photo")
	expect.Contains(d.T, out, "/link is a symbolic link", "/photo is no folder")
	if strings.Count(out, "warning") != 2 {
		d.Errorf("a folder has got a warning:\n%s", out)
	}
	must(d.T, os.Remove(d.mount.Path("link")))
	d.job(0, "now left out: /films\n", add+" --yes --leave-out /gone --leave-out "+d.mount.Path("films")+"/")
	d.job(0, "", add+" --keep-daily 0")
	if j := d.onlyJob(); !slices.Equal(j.LeaveOut, []string{"/films", "/gone"}) {
		d.Fatalf("the list is %q", j.LeaveOut)
	}
	expect.Contains(d.T, d.job(0, "good backup", "run j"), "has left out "+filmTotals, "found no folder /gone")
	d.job(0, "backed up again from the next run: /films", add+" --leave-nothing-out")
	d.job(0, filmTotals+", before the list was changed", "ls")
	d.job(0, "", "rm j")
}

func filmGivesEIO(d desk, r string) {
	dir := d.TempDir()
	cmd := d.command("backup", "mount", r, dir)
	cmd.Stderr = d.Output()
	must(d.T, cmd.Start())
	defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }()
	d.await("the mount", func() bool { return len(d.glob(dir+"/0*/films/film")) > 0 })
	film := d.glob(dir + "/0*/films/film")[0]
	if b, err := os.ReadFile(film); len(b) > 0 || !errors.Is(err, unix.EIO) {
		d.Errorf("reading the film gives %d bytes: %v", len(b), err)
	}
	cp := exec.Command("cp", film, d.dir+"/copy")
	cp.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cp.CombinedOutput()
	if copied, _ := os.ReadFile(d.dir + "/copy"); err == nil || len(copied) > 0 || !strings.Contains(string(out), "Input/output") {
		d.Errorf("cp has copied %d bytes: %v, %s", len(copied), err, out)
	}
	d.dfs(0, "", "umount", dir)
	must(d.T, cmd.Wait())
}
