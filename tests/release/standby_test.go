package release

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/pool/report"
	"dfs/internal/testing/expect"
	"dfs/internal/testing/testcluster"
	"dfs/internal/testing/tier"
	"dfs/internal/vocab/standbydir"
	"dfs/tests/harness"
)

// A standby fits on a roomy disk, and not on a tight one.
const roomyDiskBytes, tightDiskBytes = 1 << 30, 64 << 20

const enableOnOneBox = "pool enable --parity 1 --across disks --store-is-mirrored"

// loneBox is one node with three pool disks. Its release is 0.7, the last one without a standby.
type loneBox struct {
	*testcluster.Cluster
	t                *testing.T
	node             *harness.Node
	release, current string
	want             map[string]string // the hash of each file
}

// newLoneBox has the release found the cluster. The pool is not enabled yet, and its disks erase without a wait.
func newLoneBox(t *testing.T, diskBytes int64, nodeFlags ...string) *loneBox {
	b := &loneBox{t: t, release: binaryInTurn(t, harness.Release07), current: harness.Binary(t), want: map[string]string{}}
	b.Cluster = testcluster.Start(t, testcluster.Options{Release: harness.Release07, Nodes: 1, NoPool: true,
		NodeFlags: nodeFlags, Prepare: func(c *harness.Cluster) { c.EraseAfter(time.Millisecond) }})
	b.node = b.Nodes[0]
	for range 3 {
		b.node.AddDisk(b.NewDisk(diskBytes))
	}
	return b
}

func (b *loneBox) enablePool() {
	b.t.Helper()
	b.Says(b.t, "the pool is enabled", strings.Fields(enableOnOneBox)...)
}

func (b *loneBox) restartAs(binary string) {
	b.t.Helper()
	stopCleanly(b.t, b.node)
	b.UseBinary(binary)
	b.start()
}

// start returns once the leader knows all disks. With or without a standby, status is not healthy before that.
func (b *loneBox) start() {
	b.t.Helper()
	b.node.Start()
	b.WaitReady()
	b.WaitPool("the disks", func(p report.Pool) bool {
		return !p.Settling && !slices.ContainsFunc(b.node.Disks, func(d *harness.Disk) bool { return d.In(p).State != report.OK })
	})
}

// write adds a file for the pool, and one for the store.
func (b *loneBox) write(m *harness.Mount, name string) {
	b.t.Helper()
	for file, bytes := range map[string]int64{name + ".large": 2 << 20, name + ".small": 100} {
		b.want[file] = harness.WriteRandom(b.t, m.Path(file), file, 1, bytes)
	}
	m.Sync()
}

func (b *loneBox) remove(m *harness.Mount, name string) {
	b.t.Helper()
	for _, file := range []string{name + ".large", name + ".small"} {
		must(b.t, os.Remove(m.Path(file)))
		delete(b.want, file)
	}
	m.Sync()
}

// withMount runs a change on a new mount, and then compares all files.
func (b *loneBox) withMount(when string, change func(*harness.Mount)) {
	b.t.Helper()
	m := b.Mount()
	change(m)
	b.WaitIdle()
	harness.SameTree(b.t, when, b.want, harness.Hashes(b.t, m.Dir))
	m.Unmount()
}

// staysHealthyUntil waits until the standby has that state. It fails if dfs status --check does.
func (b *loneBox) staysHealthyUntil(state report.StandbyState) {
	b.t.Helper()
	b.WaitPool("a standby that is "+string(state), func(p report.Pool) bool {
		b.Run("status", "--check")
		return p.Standby != nil && p.Standby.State == state
	})
}

// staysHealthyUntilOnly is staysHealthyUntil for one following standby in that directory.
func (b *loneBox) staysHealthyUntilOnly(dir string) {
	b.t.Helper()
	b.WaitPool("the standby "+dir, func(report.Pool) bool {
		b.Run("status", "--check")
		return slices.Equal(b.standbys(), []string{dir})
	})
	b.staysHealthyUntil(report.StandbyFollowing)
}

// standbys lists the whole ones on all disks.
func (b *loneBox) standbys() (dirs []string) {
	for _, d := range b.node.Disks {
		dirs = append(dirs, expect.Value(standbydir.List(d.Dir)).Whole...)
	}
	return dirs
}

func (b *loneBox) warnings() (kinds []admin.WarningKind) {
	b.t.Helper()
	for _, w := range testcluster.Query[admin.Status](b.t, b.Cluster, "status").Warnings {
		kinds = append(kinds, w.Kind)
	}
	return kinds
}

// loseStoreAndAdopt gets all files back from the pool disks alone.
func (b *loneBox) loseStoreAndAdopt() {
	b.t.Helper()
	stopCleanly(b.t, b.node)
	must(b.t, os.RemoveAll(b.node.Data))
	b.Says(b.t, "from a standby", append([]string{"node", "adopt", "--config", b.node.Config}, b.node.DiskFlags()...)...)
	b.start()
	b.Run("fsck")
	harness.SameTree(b.t, "after the adopt", b.want, harness.Hashes(b.t, b.Mount().Dir))
}

func TestAnUpgradedBoxGetsAStandbyIfItHasRoom(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		diskBytes int64
		state     report.StandbyState
		standbys  int
	}{
		"with room":    {diskBytes: roomyDiskBytes, state: report.StandbyFollowing, standbys: 1},
		"without room": {diskBytes: tightDiskBytes, state: report.StandbyMissing},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newLoneBox(t, c.diskBytes)
			b.enablePool()
			b.withMount("before the upgrade", func(m *harness.Mount) { b.write(m, "old") })
			b.Run("status", "--check")

			b.restartAs(b.current)
			b.staysHealthyUntil(c.state)
			b.withMount("after the upgrade", func(m *harness.Mount) { b.write(m, "new") })
			b.Run("status", "--check")
			if dirs := b.standbys(); len(dirs) != c.standbys {
				t.Errorf("the standbys are %q", dirs)
			}
			if kinds := b.warnings(); slices.Contains(kinds, "standby_missing") != (c.standbys == 0) {
				t.Errorf("the warnings are %q", kinds)
			}
			b.CheckNoErrorLogged()
		})
	}
}

// The release neither feeds the standby nor keeps the log for it, and it erases data that the standby points to.
func TestAStandbyOutlastsTheRelease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("within the log", func(t *testing.T) {
		t.Parallel()
		b := newLoneBox(t, roomyDiskBytes)
		b.returnFromRelease(func(*harness.Mount) {}, "standby-1")
	})
	t.Run("beyond the log", func(t *testing.T) {
		t.Parallel()
		b := newLoneBox(t, roomyDiskBytes, smallLog...)
		b.returnFromRelease(b.outrunLog, "standby-2")
	})
}

// returnFromRelease has the release run between two runs of this build. The standby must then have the given name.
func (b *loneBox) returnFromRelease(moreWork func(*harness.Mount), name string) {
	chosen := b.node.Disks[2].Dir
	b.restartAs(b.current)
	b.Run(append(strings.Fields(enableOnOneBox), "--standby", chosen)...)
	b.staysHealthyUntilOnly(filepath.Join(chosen, "standby-1"))
	b.withMount("at first", func(m *harness.Mount) {
		b.write(m, "kept")
		b.write(m, "removed")
	})

	// After a copy, the node cuts no log for two minutes. Only this mark would carry that wait over to the release.
	must(b.t, os.RemoveAll(filepath.Join(b.node.Data, "raft", "hold")))
	b.restartAs(b.release)
	b.withMount("under the release", func(m *harness.Mount) {
		b.remove(m, "removed")
		b.write(m, "by the release")
		moreWork(m)
	})
	b.Run("status", "--check")
	b.Check()

	b.restartAs(b.current)
	b.staysHealthyUntilOnly(filepath.Join(chosen, name))
	b.withMount("after the release", func(m *harness.Mount) { b.write(m, "last") })
	b.staysHealthyUntilOnly(filepath.Join(chosen, name))
	b.CheckNoErrorLogged()
	b.loseStoreAndAdopt()
}

// outrunLog writes in the store, because the data of pooled files bypasses the log.
func (b *loneBox) outrunLog(m *harness.Mount) {
	must(b.t, os.Mkdir(m.Path("store"), 0o755))
	b.Run("pool", "keep", "/store")
	repeatBeyondLog(b.t, b.Cluster.Cluster, m, func() { must(b.t, os.WriteFile(m.Path("store", "filler"), filler, 0o644)) })
	must(b.t, os.RemoveAll(m.Path("store")))
	m.Sync()
}

func TestReleasedCommandsBesideAStandby(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t, roomyDiskBytes)
	b.restartAs(b.current)
	b.UseBinary(b.release)
	b.enablePool()
	b.UseBinary(b.current)
	b.staysHealthyUntil(report.StandbyFollowing)

	b.UseBinary(b.release)
	b.enablePool() // a script may repeat it
	b.Says(t, "healthy: .*1 more of the pool.s disks may fail", "status", "--check")
	b.Says(t, "across the disks of node a", "pool", "status", "--wait-idle")
	if p := b.PoolStatus(); p.Home != b.node.ID || p.MirroredStore != b.node.ID {
		t.Errorf("the pool is %+v", p)
	}
	b.Run("pool", "set", "--heal-after", "1h")

	b.UseBinary(b.current)
	b.Says(t, "a dead SSD +yes: standby on .*healthy", "status", "--check")
	b.CheckNoErrorLogged()
}
