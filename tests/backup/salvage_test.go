package backup

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"dfs/pool/report"
	"dfs/recovery/salvage"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// TestSalvage kills the README's cluster while the files' names are only in the log.
func TestSalvage(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{})
	const film, hostile = "film", "a\x1b[2Jb"
	local, dest := t.TempDir(), t.TempDir()
	harness.WriteRandom(t, local+"/"+film, film, 1, 1<<20)
	expect.WriteFile(t, local+"/letter", "words")
	c.Do(t, "cp", "-r", local, "dfs:/home")
	c.WaitPool("the film to reach the pool", func(p report.Pool) bool { return p.UsedBytes >= 1<<20 })
	c.Do(t, "snapshot", "create", "before")
	c.Do(t, "mv", "/home/"+film, "/home/"+hostile)
	c.CheckNoErrorLogged()
	survivor := c.WaitLeader()
	store := []string{"salvage", "--store", survivor.Data}
	c.Refuses(t, "a running node uses", append(store, dest+"/live")...)
	for _, n := range c.Nodes {
		n.Kill()
	}

	code, out := c.Exit(append(store, dest+"/live")...)
	expect.Match(t, `(?s)missing +/home/a\\x1b\[2Jb: lacks 1.0 MiB: .*no pool disk.*whole: 1 files.*not whole: 1`, out)
	if code != 1 {
		t.Errorf("the exit code is %d", code)
	}
	withDisks := slices.Concat(store, c.Nodes[1].DiskFlags(), c.Nodes[2].DiskFlags())
	c.Do(t, append(withDisks, "--snapshot", "before", dest+"/before")...)
	harness.SameTree(t, "the snapshot", harness.Hashes(t, local), harness.Hashes(t, dest+"/before/files/home"))
	c.Refuses(t, "has a copy of the snapshot before", append(withDisks, dest+"/before")...)

	var r salvage.Report
	must(t, json.Unmarshal([]byte(c.Do(t, append(withDisks, "--json", dest+"/live")...)), &r))
	if !r.Finished || r.Whole != 2 || r.Earlier != 1 || !slices.Equal(r.Snapshots, []string{"before"}) {
		t.Errorf("the report is %+v", r)
	}
	expect.Contains(t, strings.Join(r.Warnings, "\n"), "may have what is missing: "+c.Nodes[0].Disks[0].Dir)
	must(t, os.Rename(local+"/"+film, local+"/"+hostile))
	harness.SameTree(t, "the live files", harness.Hashes(t, local), harness.Hashes(t, dest+"/live/files/home"))
}

func TestSalvageOfOneBox(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	box, local := c.Nodes[0], t.TempDir()
	for range 4 {
		box.AddDisk(c.NewDisk(256 << 20))
	}
	c.Do(t, "pool", "enable", "--parity", "1", "--across", "disks", "--store-is-mirrored")
	harness.WriteRandom(t, local+"/film", "film", 1, 5<<20)
	expect.WriteFile(t, local+"/letter", "words")
	c.Do(t, "cp", "-r", local, "dfs:/home")
	c.WaitPooled(5 << 20)
	c.CheckNoErrorLogged()
	box.Kill()

	command := func(disks []*harness.Disk, dest string) []string {
		args := []string{"salvage", "--store", box.Data, dest}
		for _, d := range disks {
			args = append(args, "--disk", d.Dir)
		}
		return args
	}
	for _, dead := range append([]*harness.Disk{nil}, box.Disks...) {
		others := slices.DeleteFunc(slices.Clone(box.Disks), func(d *harness.Disk) bool { return d == dead })
		dest := t.TempDir()
		c.Do(t, command(others, dest)...)
		harness.SameTree(t, "the salvaged files", harness.Hashes(t, local), harness.Hashes(t, dest+"/files/home"))
	}
	c.Refuses(t, "/home/film: lacks", command(box.Disks[:2], t.TempDir())...)
}
