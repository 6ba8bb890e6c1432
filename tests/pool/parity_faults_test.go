package pool

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// eraseAtOnce lets a test tell the layouts from the files on the disks.
func eraseAtOnce(c *harness.Cluster) { c.EraseAfter(0) }

// convertHalfway begins a conversion that cannot end before resume is called, because the first member's disk hangs.
func (s *site) convertHalfway(to layout, settings ...string) (resume func()) {
	s.t.Helper()
	if left := s.filesOf(to, s.Nodes...); len(left) > 0 {
		s.t.Fatalf("the disks have the new layout already: %v", left)
	}
	resume = s.Nodes[0].Disks[0].Hang()
	s.Run(append([]string{"pool", "set"}, settings...)...)
	harness.Eventually(s.t, patience, "the first new files", func() bool { return len(s.filesOf(to, s.Nodes...)) > 1 })
	s.Says(s.t, "to convert", "pool", "status")
	return resume
}

func TestInterruptedConversions(t *testing.T) {
	tier.Long(t)
	parity := layout{data: 2, spare: 1}
	s := newSite(t, testcluster.Options{NoPool: true, Prepare: eraseAtOnce})
	s.Nodes[0].AddDisk(s.NewExt4Disk(128 * mib))
	s.Nodes[1].AddDisk(s.NewDisk(96 * mib))
	s.Nodes[2].AddDisk(s.NewDisk(96 * mib))
	s.Run("pool", "enable", "--copies", "2", "--heal-after", "5s")
	s.writeFilms(6)

	resume := s.convertHalfway(parity, "--parity", "1")
	s.Run("pool", "set", "--copies", "2")
	resume()
	s.waitLayout(twoCopies)
	s.verify("after a reversed conversion")

	resume = s.convertHalfway(parity, "--parity", "1")
	for _, n := range s.Nodes {
		n.Process().Signal(syscall.SIGKILL)
	}
	resume() // a process cannot end while it waits for a frozen file system
	for _, n := range s.Nodes {
		n.Restart()
	}
	s.waitLayout(parity)
	s.verify("after all nodes were killed")

	s.Run("pool", "set", "--copies", "2")
	s.waitLayout(twoCopies)
	resume = s.convertHalfway(parity, "--parity", "1")
	dead := s.Nodes[1]
	dead.Kill()
	dead.Disks[0].Lose()
	resume()
	s.verify("after the death of a box")
	s.narrowSoon()
	s.waitLayout(twoCopies)
	s.Says(t, "removed", "node", "remove", "--force", dead.ID)
	s.Forget(dead)
	s.addBoxes(1, 96*mib)
	s.Run("pool", "set", "--parity", "1") // so little data does not widen by itself
	s.waitLayout(parity)
	s.Check()
	s.kill(s.Storage[0])
	s.verify("at the end")
}

// narrowSoon shortens the wait of any data that has lost its redundancy, and has no disk to heal to.
func (s *site) narrowSoon() {
	s.t.Helper()
	s.WaitPool("healing to end or to lack a disk", func(p report.Pool) bool {
		if p.Work.NarrowStartsInSeconds > uint64(patience.Seconds()) {
			s.Run("pool", "narrow", "--in", "1s")
		}
		return p.Idle
	})
}

func TestLossesWithParity(t *testing.T) {
	widest := layout{data: 4, spare: 2}
	s := newSite(t, testcluster.Options{Nodes: 2, NoPool: true})
	s.addBoxes(6, 48*mib)
	s.Says(t, "enabled", "pool", "enable", "--parity", "2", "--heal-after", "1h")
	s.writeFilms(3)
	s.write("note", 2000)
	s.waitLayout(widest)

	down, backup := s.Storage[:3], filepath.Join(s.Dir, "backup")
	down[0].Kill()
	down[1].Kill()
	s.verify("before the leader has noticed two losses")
	harness.SameTree(t, "a thin client", s.want, harness.Hashes(t, s.Mount("-o", "via").Dir))
	s.Run("backup", backup)
	harness.SameTree(t, "the backup", s.want, s.BackupHashes(t, backup))
	s.WaitDiskState(down[1].Disks[0], report.Offline)
	s.Says(t, "one more failed node or disk may lose data", "pool", "status")
	s.Says(t, "no file", "pool", "status", "--lost")
	s.Says(t, " 0 problems", "fsck", "--repair")
	s.Refuses(t, "too few shards.*--accept-loss", "disk", "forget", s.id(down[2].Disks[0]))

	s.checkOneLossTooMany(down[2])
	s.verify("after the disk has returned")
	s.writePooled("written with two boxes down", 5*mib)
	s.Says(t, "4 data \\+ 2 parity.*2 data \\+ 2 parity", "pool", "status")
	down[0].Start()
	down[1].Start()
	s.WaitDisks(down[0])
	s.WaitDisks(down[1])
	s.Run("pool", "set", "--parity", "2")
	s.waitLayout(widest)

	s.Says(t, "removed", "node", "remove", down[0].ID)
	down[0].Kill()
	s.waitLayout(layout{data: 3, spare: 2})
	s.Check()
	down[1].Kill()
	down[2].Kill()
	s.verify("after a drain and two more losses")

	s.remove("written with two boxes down")
	s.restoreWithParity(backup)
}

// checkOneLossTooMany unplugs a node's disk for a while. All films need it.
func (s *site) checkOneLossTooMany(n *harness.Node) {
	want, err := os.ReadFile(s.mount.Path("film 0"))
	must(s.t, err)
	n.Kill()
	plug := n.Disks[0].Unplug()
	n.Start()
	s.WaitDiskState(n.Disks[0], report.Missing)
	s.Refuses(s.t, `"/film 0".*"/film 1".*"/film 2".*bring their disks back`, "pool", "status", "--lost")
	s.Refuses(s.t, "CRITICAL.*of file data", "status", "--check")
	s.Refuses(s.t, "film 0", "fsck", "--repair")

	m := s.Mount("--quorum-wait", "3s")
	got, err := os.ReadFile(m.Path("film 0"))
	if !errors.Is(err, syscall.EIO) || !bytes.HasPrefix(want, got) {
		s.t.Errorf("reading a lost file: %v; the %d bytes before that are right: %v", err, len(got), bytes.HasPrefix(want, got))
	}
	if sum, err := harness.HashFile(m.Path("note")); sum != s.want["note"] {
		s.t.Errorf("a small file has other contents: %v", err)
	}
	m.Unmount()
	plug()
	s.WaitDiskState(n.Disks[0], report.OK)
	s.Says(s.t, "no file", "pool", "status", "--lost")
}

// restoreWithParity goes on with a new cluster.
func (s *site) restoreWithParity(backup string) {
	s.Cluster = testcluster.Start(s.t, testcluster.Options{
		Plain: true, NodeFlags: []string{"--capacity", "4M"}, DiskBytes: 24 * mib, HealAfter: 10 * time.Minute,
	})
	s.Run("restore", backup)
	s.waitLayout(layout{data: 2, spare: 1})
	s.Check()
	s.Nodes[0].Kill()
	s.verify("after the restore")
}

// The survivor's table lists whole copies, and the disks have only shards.
func TestRecoveryFromBeforeAConversion(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("before the first parity", func(t *testing.T) { recoverFromBeforeAConversion(t, "--copies", "2") })
	t.Run("with parity", func(t *testing.T) { recoverFromBeforeAConversion(t, "--parity", "1") })
}

func recoverFromBeforeAConversion(t *testing.T, settings ...string) {
	s := newSite(t, testcluster.Options{NoPool: true, Prepare: eraseAtOnce})
	s.addBoxes(2, 48*mib)
	s.Run(append([]string{"pool", "enable", "--heal-after", "1h"}, settings...)...)
	s.writeFilms(3)
	s.mount.Unmount()
	s.WaitApplied()

	// The survivor runs on and is rolled back later, because the first --parity needs all members.
	survivor, old := s.Followers()[0], filepath.Join(s.Dir, "old state")
	survivor.Process().Stop()
	smalldisk.Run(t, "cp", "-a", survivor.Data, old)
	survivor.Start()
	s.WaitReady()
	s.addBoxes(1, 48*mib)
	s.Run("pool", "set", "--parity", "1")
	s.waitLayout(layout{data: 2, spare: 1})
	if left := s.filesOf(twoCopies, s.Storage...); len(left) > 0 {
		t.Fatalf("the conversion has left %v", left)
	}
	for _, n := range s.allNodes() {
		n.Kill()
	}
	must(t, os.RemoveAll(survivor.Data))
	must(t, os.Rename(old, survivor.Data))

	s.Says(t, "restart each storage node", "node", "recover", "--config", survivor.Config, "--yes")
	s.Nodes = []*harness.Node{survivor}
	for _, n := range s.allNodes() {
		n.Start()
	}
	newest := s.Storage[2].Disks[0] // the survivor's table does not list it
	s.WaitPool("the shards to be taken in", func(p report.Pool) bool {
		return !p.Settling && newest.In(p).Segments > 0 && p.Safety == report.Safety{Survives: 1, Recovered: true}
	})
	s.Says(t, "dfs pool resume", "pool", "status")
	s.verify("after the recovery")
	s.Says(t, "frees space again", "fsck")
	s.WaitIdle()
	s.Says(t, "survives the loss of 1 more", "pool", "status")
	s.Check()
	s.Storage[0].Kill()
	s.verify("after the pool has resumed")
}
