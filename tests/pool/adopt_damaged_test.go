package pool

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// damagedBox has a real standby on its first disk.
type damagedBox struct {
	standbyBox
	adopter adopter
	standby string
}

func newDamagedBox(t *testing.T) damagedBox {
	b := newStandbyBox(t, 900, 700)
	return damagedBox{standbyBox: b, adopter: adopter(b), standby: b.standbysOn(0)[0]}
}

// save writes a small file, and returns when the standby's log has it.
func (b damagedBox) save(name string) { b.adopter.awaitStandby(b.standby, name) }

// rotLog zeroes the sector of the standby's log that has a file of save.
func (b damagedBox) rotLog(name string) {
	b.t.Helper()
	for _, path := range expect.Value(filepath.Glob(b.standby + "/raft/log/seg-*")) {
		if at := bytes.Index(expect.Value(os.ReadFile(path)), []byte("the content of "+name)); at >= 0 {
			f := expect.Value(os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0))
			expect.Value(f.WriteAt(make([]byte, 512), int64(at&^511)))
			must(b.t, f.Close())
			return
		}
	}
	b.t.Fatalf("the standby's log lacks %s", name)
}

func TestScrubHasAStandbyWithADamagedLogReplaced(t *testing.T) {
	tier.Long(t)
	b := newDamagedBox(t)
	b.save("first")
	b.save("second")
	b.Run("scrub")
	b.rotLog("first")
	if code, out := b.Exit("scrub"); code == 0 || !strings.Contains(out, "the standby: entry") {
		t.Fatalf("scrub exits with %d:\n%s", code, out)
	}
	b.awaitStopped("damaged")
	b.awaitOn(1)
	b.awaitNoneOn(0)
	b.survivesItsSSD()
}

func TestAdoptCutsADamagedLog(t *testing.T) {
	tier.Long(t)
	b := newDamagedBox(t)
	b.save("kept")
	b.save("between")
	kept := maps.Clone(b.want)
	b.save("damaged")
	b.writeSeries("later", 2, mib)
	b.reboot(func() {
		b.rotLog("damaged")
		must(t, os.RemoveAll(b.a.Data))
		const cost = `The changes from 2\S+ \S+ to 2\S+ \S+ are lost`
		b.adopter.adopt(false, "is damaged. Nothing was changed.*"+cost+".*--accept-old-store", b.adopter.disk(0))
		b.adopter.adopt(true, cost+".*dfs fsck --repair.*dfs salvage", b.adopter.disk(0), "--accept-old-store")
	})
	b.Run("fsck", "--repair")
	b.Run("fsck")
	for name, want := range kept {
		if got := expect.Value(harness.HashFile(b.mount.Path(name))); got != want {
			t.Errorf("%s differs", name)
		}
	}
}

// No entry shows what is missing here.
func TestAdoptAsksBeforeItTakesALogWithoutItsEnd(t *testing.T) {
	tier.Long(t)
	b := newDamagedBox(t)
	b.save("lost")
	b.mount.Unmount()
	b.a.Process().Stop()
	segments := expect.Value(filepath.Glob(b.standby + "/raft/log/seg-*"))
	must(t, os.Remove(segments[len(segments)-1]))
	must(t, os.RemoveAll(b.a.Data))
	b.adopter.adopt(false, "is damaged. Nothing was changed.*All changes after.*--accept-old-store", b.adopter.disk(0))
	b.adopter.adopt(true, "All changes after.*dfs fsck --repair", b.adopter.disk(0), "--accept-old-store")
	b.a.Start()
	b.WaitReady()
}

func TestAdoptMendsTheCopyOfADamagedStandby(t *testing.T) {
	tier.Long(t)
	zero := func(path string) error { return os.WriteFile(path, make([]byte, 100), 0o600) }
	grow := func(path string) error { return os.Truncate(path, 8<<30) }
	for _, c := range []struct {
		name, file string
		damage     func(path string) error
	}{
		{name: "zeroed header", file: "blocks/device.meta", damage: zero},
		{name: "huge identity", file: "node.json", damage: grow},
		{name: "zeroed manifest", file: "raft/snapshots/*/meta.json", damage: zero},
		{name: "missing term", file: "raft/stable.db", damage: os.Remove},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newDamagedBox(t)
			b.save("letter")
			b.reboot(func() {
				for _, path := range expect.Value(filepath.Glob(filepath.Join(b.standby, c.file))) {
					must(t, c.damage(path))
				}
				must(t, os.RemoveAll(b.a.Data))
				b.adopter.adopt(true, "its copy lacks nothing", b.adopter.disk(0))
				expect.Names(t, b.a.Data, "blocks", "disks.json", "node.json", "node.lock", "raft")
			})
			expect.Match(t, "frees space again", b.Run("fsck"))
			b.writeSeries("later", 1, mib)
			b.verify("after the adopt")
		})
	}
}

func TestAdoptReadsAStandbyOnAReadOnlyDisk(t *testing.T) {
	tier.Long(t)
	b := newDamagedBox(t)
	b.save("letter")
	b.reboot(func() {
		must(t, os.RemoveAll(b.a.Data))
		must(t, unix.Mount("", b.a.Disks[0].Dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
		b.adopter.adopt(true, "its copy lacks nothing.*read-only", b.adopter.disk(0))
	})
	b.verify("after the adopt")
}

func TestAdoptFindsAPoolDiskInItsSubdirectory(t *testing.T) {
	tier.Long(t)
	b := newDamagedBox(t)
	b.save("letter")
	outer := t.TempDir()
	must(t, os.Symlink(b.a.Disks[0].Dir, filepath.Join(outer, "pool")))
	b.reboot(func() {
		must(t, os.RemoveAll(b.a.Data))
		b.adopter.adopt(true, "The pool disk at "+outer+"/pool is back", "--disk", outer)
	})
	b.verify("after the adopt")
}

func TestAdoptTakesAStandbyThatListsRemovedMembers(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{})
	b := adopter{s, s.Nodes[0]}
	b.awaitStandby(b.a.Data, "letter")
	s.mount.Unmount()
	for _, n := range s.Nodes {
		n.Process().Stop()
	}
	b.placeImage(b.takeImage(b.a.Data), 0, "standby-1")
	must(t, os.RemoveAll(b.a.Data))
	b.adopt(false, `other members \(b, c\).*were removed or are lost.*--accept-old-store`, b.disk(0))
	b.adopt(true, "from a standby", b.disk(0), "--accept-old-store")
	b.removeStandbys()
	b.a.Start()
	b.verify("alone")
}

// The stopped process stands for a disk that spins up, and the copies' dates for the idle time before the write.
func TestAdoptTakesAStandbyThatSleptAtTheFirstLargeWrite(t *testing.T) {
	tier.Long(t)
	b := newDamagedBox(t)
	b.save("letter")
	b.mount.Unmount()
	b.mount = b.Mount() // it has no grant yet
	b.stopChild()
	written := make(chan error)
	go func() { written <- os.WriteFile(b.mount.Path("video"), bytes.Repeat([]byte("frame"), 20*mib), 0o644) }()
	b.awaitLag(4)
	must(t, unix.Kill(b.children()[0], unix.SIGKILL))
	b.a.Kill()
	b.mount.Kill()
	if <-written == nil {
		t.Error("the write has ended without its grant")
	}
	must(t, os.RemoveAll(b.a.Data))
	b.adopter.dateCopies(time.Now().Add(time.Hour))
	b.adopter.adopt(true, "from a standby", b.adopter.disk(0))
	b.a.Start()
	b.WaitReady()
	b.Run("fsck")
}
