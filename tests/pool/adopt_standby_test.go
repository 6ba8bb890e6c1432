package pool

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore/standbydir"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// adopter is a site with one node.
type adopter struct {
	*site
	a *harness.Node
}

// newAdopter has disks that are too small for dfs to put a standby there. So a test decides the age of each standby.
func newAdopter(t *testing.T) adopter {
	s, a := newErasingBox(t)
	s.Run(strings.Fields(enableOnOneBox)...)
	return adopter{s, a}
}

// placeImage makes a standby of an earlier version of the store.
func (b adopter) placeImage(taken image, disk int, name string) string {
	dir := filepath.Join(b.a.Disks[disk].Dir, name)
	from := taken.copies[b.a.Data]
	must(b.t, os.Mkdir(dir, 0o700))
	testcluster.RunProgram(b.t, "cp", "-a", "--sparse=always", from+"/node.json", from+"/blocks", from+"/raft", dir)
	expect.WriteFile(b.t, filepath.Join(dir, standbydir.Mark), "")
	return dir
}

// removeStandbys comes before the node's start, because what placeImage makes has no Raft manifest to follow from.
func (b adopter) removeStandbys() {
	for _, d := range b.a.Disks {
		found := expect.Value(standbydir.List(d.Dir))
		for _, dir := range slices.Concat(found.Whole, found.Drafts) {
			must(b.t, os.RemoveAll(dir))
		}
	}
}

// adopt runs the command with the node's configuration, unless flags name another. Its output must match pattern.
func (b adopter) adopt(succeeds bool, pattern string, flags ...string) string {
	b.t.Helper()
	out, err := testcluster.TryProgram(b.t, "", harness.Binary(b.t),
		slices.Concat([]string{"node", "adopt", "--config", b.a.Config}, flags)...)
	if succeeds != (err == nil) {
		b.t.Fatalf("adopt %v: %v", flags, err)
	}
	expect.Match(b.t, pattern, out)
	return out
}

func (b adopter) disk(n int) string { return "--disk=" + b.a.Disks[n].Dir }

// dateCopies sets the time of the last change of all copies on the pool disks.
func (b adopter) dateCopies(at time.Time) {
	for _, d := range b.a.Disks {
		for _, entry := range expect.Value(os.ReadDir(d.Dir)) {
			must(b.t, os.Chtimes(filepath.Join(d.Dir, entry.Name()), at, at))
		}
	}
}

func TestAdoptTakesTheNewestWholeStandby(t *testing.T) {
	b := newAdopter(t)
	b.writeSeries("older", 1, mib)
	var old, newer image
	b.reboot(func() { old = b.takeImage(b.a.Data) })
	b.writeSeries("newer", 1, mib)
	b.write("small", 100)
	b.reboot(func() { newer = b.takeImage(b.a.Data) })
	b.writeSeries("lost", 1, mib)
	b.adopt(false, "a node is running", "--config", t.TempDir(), "--data", t.TempDir(), b.disk(0))

	b.reboot(func() {
		b.placeImage(old, 0, "standby-7")
		newest := b.placeImage(newer, 1, "standby-1")
		b.placeImage(b.takeImage(b.a.Data), 1, "standby-2.tmp")
		broken := b.placeImage(b.takeImage(b.a.Data), 2, "standby-1")
		must(t, os.Remove(filepath.Join(broken, "blocks/map.db")))
		must(t, os.RemoveAll(b.a.Data))

		b.adopt(false, "holds no store.*--disk", "--config", t.TempDir(), "--data", b.a.Data)
		b.adopt(false, "needs at least .* but .* has only", "--config", t.TempDir(), "--data", b.NewDisk(8*mib).Dir, b.disk(0))
		b.adopt(false, "none of this store's pool disks", b.disk(0), "--disk", t.TempDir())
		other := t.TempDir()
		testcluster.RunProgram(t, harness.Binary(t), "init", "--config", other, "--id", "z", "--listen", harness.FreeAddress(t))
		must(t, os.RemoveAll(filepath.Join(other, "data")))
		b.adopt(false, "belongs to node a, but .* is of node z", "--config", other, b.disk(0))
		settings := expect.ReadFile(t, filepath.Join(b.a.Config, "dfs.yaml"))
		expect.WriteFile(t, filepath.Join(b.a.Config, "dfs.yaml"), settings+"  raft-log: boltdb\n")
		b.adopt(false, "remove raft-log", b.disk(0))
		expect.WriteFile(t, filepath.Join(b.a.Config, "dfs.yaml"), settings)
		if _, err := os.Stat(b.a.Data); err == nil {
			t.Error("a refused command has made the data directory")
		}

		out := b.adopt(true, "standby +"+newest+"\n +last written +2.*dfs fsck.*warning: .*"+broken+
			" does not open.*keeps its keys.*mount any others again.*backup job add", b.disk(0))
		if strings.Contains(out, "old system disk") || strings.Contains(out, "MISSING") {
			t.Error("the output names losses that have not happened")
		}
		expect.Names(t, b.a.Data, "blocks", "disks.json", "node.json", "node.lock", "raft")
		b.adopt(true, "keeps its keys.*dfs fsck")
		b.want = maps.Clone(newer.want)
		b.removeStandbys()
	})
	expect.Match(t, "frees space again", b.Run("fsck"))
	b.writeSeries("later", 1, mib)
	b.Run("status", "--wait-healthy")
	b.verify("from the standby")
}

func TestAdoptRefusesAStandbyThatHadStopped(t *testing.T) {
	tier.Long(t)
	b := newAdopter(t)
	b.writeSeries("older", 1, mib)
	var old, right image
	b.reboot(func() { old = b.takeImage(b.a.Data) })
	b.writeSeries("newer", 2, mib)
	b.reboot(func() {
		right = b.takeImage(b.a.Data)
		must(t, os.RemoveAll(b.a.Data))
		b.dateCopies(time.Now().Add(time.Hour))

		idle := b.placeImage(right, 0, "standby-2") // a disk that is not ahead may change at any time
		b.adopt(true, "dfs fsck", b.disk(0))
		must(t, os.RemoveAll(idle))
		must(t, os.RemoveAll(b.a.Data))

		b.placeImage(old, 0, "standby-1")
		b.adopt(false, `had stopped: it was last changed at 2\d+-.*--accept-old-store`, b.disk(0))
		b.adopt(true, "older than its pool disks.*dfs pool resume", b.disk(0), "--accept-old-store")
		b.want = maps.Clone(old.want)
		b.removeStandbys()
	})
	b.advice(admin.FaultOldStore)
	if code, out := b.Exit("fsck"); code == 0 || !strings.Contains(out, unknownData) {
		t.Errorf("fsck exits with %d:\n%s", code, out)
	}
	b.verify("on the old standby")
	b.reboot(func() { b.putBack(right) })
	b.verify("on the right store")
}

// The disks cannot tell, because the store lacks only a small file.
func TestAdoptReplacesAStoreThatIsOlderThanItsStandby(t *testing.T) {
	tier.Long(t)
	b := newAdopter(t)
	b.writeSeries("older", 1, mib)
	var old image
	b.reboot(func() { old = b.takeImage(b.a.Data) })
	b.write("small", 100)
	b.reboot(func() {
		right := b.takeImage(b.a.Data)
		b.placeImage(right, 1, "standby-1")
		b.adopt(true, "keeps its keys")
		b.putBack(old)
		b.adopt(true, "older than its pool disks", "--accept-old-store")
		b.adopt(true, "from a standby.*older store")
		b.putBack(old)
		unplugged := filepath.Join(b.a.Disks[2].Dir, "label.json")
		must(t, os.Rename(unplugged, unplugged+".away"))
		refusal := b.adopt(false, "is missing.*--accept-old-store.*That flag keeps the store.*move the store aside")
		must(t, os.Rename(unplugged+".away", unplugged))
		_, advice, _ := strings.Cut(refusal, "mkdir ")
		advice, _, _ = strings.Cut(advice, "\n")
		expect.Value(b.Paste("mkdir " + advice))
		b.adopt(true, "from a standby", b.disk(1))
		b.want = right.want
		b.removeStandbys()
	})
	b.verify("from the standby")
}

func TestAdoptRefusesTheStandbyOfALargerCluster(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{})
	b := adopter{s, s.Nodes[0]}
	s.reboot(func() {
		standby := b.placeImage(b.takeImage(b.a.Data), 0, "standby-1")
		b.adopt(false, `other members \(b, c\)`, "--config", t.TempDir(), "--data", t.TempDir(), b.disk(0))
		must(t, os.RemoveAll(standby))
	})
}

// awaitStandby writes a small file, and returns when the standby in dir has that in its log.
func (b adopter) awaitStandby(dir, name string) {
	text := "the content of " + name
	expect.WriteFile(b.t, b.mount.Path(name), text)
	must(b.t, harness.SyncPath(b.mount.Path(name)))
	b.want[name] = expect.Value(harness.HashFile(b.mount.Path(name)))
	harness.Eventually(b.t, patience, "the standby to get "+name, func() bool {
		_, err := testcluster.TryProgram(b.t, "", "grep", "-rq", text, dir)
		return err == nil
	})
}

// The standby is built once. It follows each adopted store, and at last goes back to an earlier version of itself.
func TestOneStandbyOutlastsSeveralSSDs(t *testing.T) {
	tier.Long(t)
	b := newAdopter(t)
	b.a.AddDisk(b.NewDisk(1024 * mib))
	b.WaitPool("a standby", func(p report.Pool) bool { return p.Standby != nil && p.Standby.State == report.StandbyFollowing })
	standby := filepath.Join(b.a.Disks[3].Dir, "standby-1")
	var old image
	for _, name := range []string{"first", "second"} {
		b.writeSeries(name, 2, mib)
		b.awaitStandby(standby, name)
		b.reboot(func() {
			old = b.takeImage(standby)
			must(t, os.RemoveAll(b.a.Data))
			b.adopt(true, "standby +"+standby+"\n +last written", b.disk(3))
		})
		expect.Match(t, "frees space again", b.Run("fsck"))
		b.Run("status", "--wait-healthy")
		b.verify("after the " + name + " adopt")
	}
	b.writeSeries("newer", 2, mib)
	b.reboot(func() {
		b.putBack(old)
		b.dateCopies(time.Now().Add(time.Hour))
		must(t, os.RemoveAll(b.a.Data))
		b.adopt(false, "had stopped", b.disk(3))
		b.adopt(true, "dfs pool resume", b.disk(3), "--accept-old-store")
	})
	b.paste(b.advice(admin.FaultOldStore), "dfs pool resume")
	b.Run("status", "--wait-healthy")
	b.verify("on the old standby")
}
