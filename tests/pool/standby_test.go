package pool

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// standbyBox is a lone box whose standby counts as stopped after ten seconds. It begins on the first disk.
type standbyBox struct {
	*site
	a *harness.Node
}

// newStandbyBox takes the sizes of the disks in MiB. One of 700 has room for a standby, and one of 300 has none.
func newStandbyBox(t *testing.T, sizes ...int64) standbyBox {
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true, Prepare: func(c *harness.Cluster) {
		c.EraseAfter(time.Millisecond)
	}})
	b := standbyBox{s, s.Nodes[0]}
	for _, size := range sizes {
		b.a.AddDisk(s.NewExt4Disk(size * mib))
	}
	s.lineSays("pool enable --copies 2 --across disks --heal-after 10s", "the pool is enabled")
	s.writePooled("film", 4*mib)
	b.awaitOn(0)
	return b
}

func (b standbyBox) await(what string, ok func(report.Standby) bool) (found report.Standby) {
	b.t.Helper()
	b.WaitPool(what, func(p report.Pool) bool {
		if p.Standby != nil {
			found = *p.Standby
		}
		return p.Standby != nil && ok(found)
	})
	return found
}

// awaitOn waits until the standby follows on a disk, and that disk has just one.
func (b standbyBox) awaitOn(disk int) {
	b.t.Helper()
	b.await(fmt.Sprint("a standby on disk ", disk), func(s report.Standby) bool {
		isCurrent := s.State == report.StandbyFollowing && s.LagSeconds == 0 && s.MovingTo == ""
		return isCurrent && s.Path == b.a.Disks[disk].Dir && len(b.standbysOn(disk)) == 1
	})
}

func (b standbyBox) awaitStopped(problem string) {
	b.t.Helper()
	b.await("a stopped standby", func(s report.Standby) bool {
		return s.State == report.StandbyStopped && strings.Contains(s.Problem, problem)
	})
}

func (b standbyBox) standbysOn(disk int) []string {
	return expect.Value(filepath.Glob(filepath.Join(b.a.Disks[disk].Dir, "standby-*")))
}

func (b standbyBox) awaitNoneOn(disk int) {
	b.t.Helper()
	harness.Eventually(b.t, patience, "the removal of a standby", func() bool { return len(b.standbysOn(disk)) == 0 })
}

// children returns the processes of the node's standbys.
func (b standbyBox) children() (pids []int) {
	for _, path := range expect.Value(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", b.a.Process().PID()))) {
		list, _ := os.ReadFile(path) // the thread may have ended
		for pid := range strings.FieldsSeq(string(list)) {
			pids = append(pids, expect.Value(strconv.Atoi(pid)))
		}
	}
	return pids
}

// writeSmall also syncs, so it waits up to 30 s for a standby that is silent.
func (b standbyBox) writeSmall(name string) {
	b.t.Helper()
	b.write(name, 20_000)
	b.mount.Sync()
}

// survivesItsSSD ends a test: the standby must have every file.
func (b standbyBox) survivesItsSSD(flags ...string) {
	b.t.Helper()
	b.reboot(func() {
		must(b.t, os.RemoveAll(b.a.Data))
		args := append([]string{"node", "adopt", "--config", b.a.Config}, flags...)
		for _, d := range b.a.Disks {
			if harness.Mounted(d.Dir) {
				args = append(args, "--disk", d.Dir)
			}
		}
		testcluster.RunProgram(b.t, harness.Binary(b.t), args...)
	})
	b.verify("after the adopt")
}

func TestTheOwnerPlacesTheStandby(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 800, 700, 200)
	hasAllRoom := func(p report.Pool) bool { return b.a.Disks[0].In(p).SizeBytes > 600*mib }
	b.WaitPool("the standby's room to be withheld", func(p report.Pool) bool { return !hasAllRoom(p) })
	b.lineFails("pool set --standby "+b.a.Disks[2].Dir, "nothing was changed: .* free, and needs")
	b.lineFails("pool set --standby /no/such/disk", "no .*disk")
	b.lineSays("pool set --dry-run --standby "+b.a.Disks[1].Dir, "nothing was changed")
	b.awaitOn(0)

	b.Run("pool", "set", "--standby", b.a.Disks[1].Dir+"/")
	b.awaitOn(1)
	b.awaitNoneOn(0)
	b.WaitPool("the first disk to get its room back", hasAllRoom)

	b.lineSays("pool set --standby off", "names of all files")
	b.awaitNoneOn(1)
	b.advice(admin.WarnLoneStore)
	harness.Eventually(t, patience, "the standby's process to end", func() bool { return len(b.children()) == 0 })

	b.lineSays("pool set --standby auto", "")
	b.awaitOn(0)
	b.lineSays("status --check --strict", "standby")
	b.CheckNoErrorLogged()
}

func TestTheStandbyLeavesADiskThatDrainsOrDies(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 900, 800, 700, 300)
	b.Run("disk", "drain", b.id(b.a.Disks[0]))
	b.awaitOn(1)
	b.awaitNoneOn(0)

	b.a.Disks[1].Fail()
	b.writeSmall("after the death")
	b.awaitOn(2)
	b.a.Disks[1].Unplug()
	b.survivesItsSSD("--accept-old-store") // the dead disk might have had a newer standby
}

func TestWritersGoOnWhileTheStandbysDiskHangs(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 300, 300)
	resume := b.a.Disks[0].Hang()
	b.writeSmall("during the hang")
	b.awaitStopped("no progress")
	expect.Match(t, "may damage older files", b.advice("standby_stopped").Cause)
	b.writeSmall("later")
	b.lineFails("status --check", "degraded")

	resume()
	b.awaitOn(0)
	b.survivesItsSSD()
}

func TestTheStandbysDiskIsMissingAtABoot(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 300, 300)
	var plug func()
	b.reboot(func() { plug = b.a.Disks[0].Unplug() })
	b.writeSmall("without it")
	b.awaitStopped("out of use")
	expect.Names(t, b.a.Disks[0].Dir)

	plug()
	b.awaitOn(0)
	expect.Match(t, "standby-1$", b.standbysOn(0)[0]) // it has caught up, and was not built again
	b.survivesItsSSD()
}

func TestAnotherProgramFillsTheStandbysDisk(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 200, 200) // it cannot move
	b.writeSmall("diary")
	filler := b.a.Disks[0].Fill()
	b.overwriteUntilStopped("diary") // new data may get ENOSPC while the standby works
	for n := range 1000 {
		b.write(fmt.Sprint("note", n), 30_000)
	}
	b.mount.Sync()
	b.await("the restarts not to count as progress", func(s report.Standby) bool {
		return s.StoppedSeconds > 25 && strings.Contains(s.Problem, "no space")
	})

	must(t, os.Remove(filler))
	b.awaitOn(0)
	b.survivesItsSSD()
}

func TestAKilledStandbyIsStartedAgain(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 300)
	for round := range 3 {
		for n := range 100 {
			b.write(fmt.Sprint("note", round, "-", n), 30_000)
		}
		killed := b.children()[0]
		must(t, syscall.Kill(killed, syscall.SIGKILL))
		b.writeSmall(fmt.Sprint("after", round))
		harness.Eventually(t, patience, "a new process", func() bool {
			now := b.children()
			return len(now) == 1 && now[0] != killed
		})
		b.awaitOn(0)
	}
	child := b.children()[0]
	b.a.Restart()
	harness.Eventually(t, patience, "the orphan to end", func() bool {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", child))
		return err != nil || strings.Contains(string(status), "zombie")
	})
	b.WaitReady()
	b.writeSmall("after the node's restart")
	b.awaitOn(0)
	b.survivesItsSSD()
}

// Small files take no slot of the pool, so only the standby shows that this store is old.
func TestTheStandbyShowsThatTheStoreIsOld(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 800, 700)
	var old image
	b.reboot(func() { old = b.takeImage(b.a.Data) })
	b.awaitOn(0)
	b.writeSmall("newer")
	newer := b.want
	b.halt()
	b.putBack(old)
	b.checkUnreadable()
	b.awaitStopped("changes that the store lacks")
	if len(b.standbysOn(0)) != 1 || len(b.standbysOn(1)) != 0 {
		t.Fatalf("an old store has the standbys %v and %v", b.standbysOn(0), b.standbysOn(1))
	}
	salvaged := t.TempDir()
	b.a.Process().Stop()
	testcluster.RunProgram(t, harness.Binary(t), "salvage", "--disk", b.a.Disks[0].Dir, "--disk", b.a.Disks[1].Dir, salvaged)
	harness.SameTree(t, "in the kept standby", newer, harness.Hashes(t, filepath.Join(salvaged, "files")))

	b.checkUnreadable()
	b.Refuses(t, "nothing was changed.*--accept-old-store.*erases.*standby", "pool", "resume")
	expect.Value(os.Stat(b.standbysOn(0)[0]))
	b.Run("pool", "resume", "--accept-old-store")
	b.mount = b.Mount()
	b.await("a new standby", func(s report.Standby) bool {
		return s.State == report.StandbyFollowing && len(b.standbysOn(0))+len(b.standbysOn(1)) == 1
	})
	b.Run("status", "--wait-healthy")
	b.survivesItsSSD()
}

// The pool is so full that each new film needs the room of the last one.
func TestAFullPoolKeepsWorkingBesideAStandby(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 700, 100)
	const filmBytes = 50 * mib
	replace := func(round int) {
		b.remove(fmt.Sprint("large", round-1))
		b.WaitPool("the film to be freed", func(p report.Pool) bool { return p.UsedBytes < filmBytes })
		b.writePooled(fmt.Sprint("large", round), filmBytes)
	}
	b.writePooled("large0", filmBytes)
	replace(1)

	child := b.children()[0]
	must(t, syscall.Kill(child, syscall.SIGSTOP))
	replace(2)
	must(t, syscall.Kill(child, syscall.SIGCONT))
	b.WaitIdle()
	b.awaitOn(0)
	b.survivesItsSSD()
}

// The first disk has missed all that came after its standby, so it cannot show that the standby is old.
func TestAnOldStandbyDestroysNoNewerOne(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 900, 800, 300)
	var plugFirst func()
	b.reboot(func() { plugFirst = b.a.Disks[0].Unplug() })
	b.awaitOn(1)
	b.writePooled("newer", mib)
	adopter := adopter(b)
	b.halt()
	must(t, os.RemoveAll(b.a.Data))
	plugFirst()
	plugSecond, plugThird := b.a.Disks[1].Unplug(), b.a.Disks[2].Unplug()
	adopter.adopt(false, "may have a newer standby", adopter.disk(0))
	adopter.adopt(true, "MISSING", adopter.disk(0), "--accept-old-store")
	plugSecond()
	plugThird()

	standby := b.standbysOn(0)[0]
	for _, command := range []string{"server --id a", "node recover --yes", "node recover --yes --cut-log"} {
		out, _ := testcluster.TryProgram(t, "", harness.Binary(t), append(strings.Fields(command), "--data", standby)...)
		expect.Match(t, "is a standby, and no store", out)
	}
	b.a.Start()
	b.await("the newer standby to be found", func(s report.Standby) bool { return s.AdoptCommand != "" })
	b.adoptLine(b.advice(admin.FaultOldStore).Next)
	if code, out := b.Exit("fsck"); code == 0 {
		t.Errorf("fsck has resumed the pool:\n%s", out)
	}
	if len(b.standbysOn(1)) != 1 {
		t.Error("the newer standby is gone")
	}
	b.a.Process().Stop()
	adopter.adopt(true, "from the standby "+b.standbysOn(1)[0]) // although the first one has followed to a later timeline
	b.boot()
	b.verify("from the newer standby")
}
