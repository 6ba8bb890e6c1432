package release

import (
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
)

// storageProcess is the index of the storage node among the processes of a site with three members.
const storageProcess = 3

func hasOnlyLayout(p report.Pool, data, spare int) bool {
	return len(p.Layouts) == 1 && p.Layouts[0].Data == data && p.Layouts[0].Spare == spare
}

func (s *site) addMemberDisks(members ...string) {
	s.t.Helper()
	for _, name := range members {
		s.run(fmt.Sprintf("disk add --config %s %s", name, s.newDisk(name)))
	}
}

// writePooledTree writes the expected tree, with a snapshot after the large files have reached the pool.
func (s *site) writePooledTree() {
	s.t.Helper()
	dir := s.mount(siteNodes[0])
	writeLargeFiles(s.t, dir)
	s.run("pool status --wait-idle")
	s.run("snapshot create early")
	writeSmallChanges(s.t, dir)
	s.run("umount " + dir)
	s.run("pool status --wait-idle")
}

// checkPooledTree reads what writePooledTree wrote through a new mount, which has nothing in its cache.
func (s *site) checkPooledTree(tree []string) {
	s.t.Helper()
	dir := s.mount(siteNodes[0])
	checkTree(s.t, tree, dir)
	checkEarlyFiles(s.t, filepath.Join(dir, ".dfs/snapshots/early"))
	s.run("umount " + dir)
}

// stopDataHolder stops a member whose disk has a data shard, so that readers have to decode.
func (s *site) stopDataHolder() {
	s.t.Helper()
	holder := slices.IndexFunc(siteNodes, func(name string) bool { return s.glob("disk-"+name+"/*.k2.[01].shard") != nil })
	if holder < 0 {
		s.t.Fatalf("no member has a data shard: %v", s.glob("disk-*/*"))
	}
	s.processes[holder].Stop()
}

// checkShardsAreWhole checks that a scrub of so many disks repairs nothing, and runs fsck and compare.
func (s *site) checkShardsAreWhole(disks int) {
	s.t.Helper()
	s.runAll("scrub", "fsck", "compare")
	for _, d := range s.waitDisks(disks) {
		if d.Segments == 0 || d.RepairedSlots > 0 {
			s.t.Errorf("a disk is %+v", d)
		}
	}
}

// TestOpensReleasedParity runs this build on a pool of release 0.4 with two data shards and two of parity.
func TestOpensReleasedParity(t *testing.T) {
	machine.Need(t, machine.FUSE)
	tree := expectedTree(t)
	t.Parallel()
	addresses := storedAddresses(t, paritySite)
	s := openSite(t, harness.Release04, "parity", func(s *site) {
		s.found(addresses...)
		s.addMemberDisks(siteNodes...)
		s.addStorageNode(withPort(addresses[0], "17471"))
		s.waitDisks(4)
		s.run("pool enable --parity 2 --heal-after 1h")
		s.writePooledTree()
		s.end()
	})
	s.startNodes(siteNodes...)
	s.startStorageNode()
	s.waitHealthy()
	checkLongLived(t, s)
	if p := query[report.Pool](s, "pool status"); p.Parity != 2 || !hasOnlyLayout(p, 2, 2) || p.UsedBytes < 3<<20 {
		t.Errorf("the pool is %+v", p)
	}
	s.checkPooledTree(tree)
	s.checkShardsAreWhole(4)
	for _, d := range s.waitDisks(4) {
		if d.PulledBytes > 0 {
			t.Errorf("a disk was rebuilt: %+v", d)
		}
	}

	s.processes[storageProcess].Stop()
	s.stopDataHolder()
	s.checkPooledTree(tree)
}

// convertHalfway leaves a pool of two copies whose conversion to parity lacks only the storage node's shards.
func (s *site) convertHalfway(addresses []string) {
	s.t.Helper()
	s.found(addresses...)
	s.addMemberDisks(siteNodes[:2]...)
	s.addStorageNode(withPort(addresses[0], "17471"))
	s.waitDisks(3)
	s.run("pool enable --copies 2 --heal-after 1h")
	s.writePooledTree()
	storage := s.processes[storageProcess]
	storage.Signal(syscall.SIGSTOP) // the leader still counts on it for some seconds
	s.run("pool set --parity 1")
	s.poll("the members to pull their shards", func() bool {
		pulled := 0
		for _, n := range query[report.Pool](s, "pool status").Nodes {
			if len(n.Disks) > 0 && n.Disks[0].PulledBytes >= 3<<20/2 {
				pulled++
			}
		}
		return pulled == 2
	})
	storage.Kill()
	s.end()
}

// TestOpensReleasedConversion has this build finish a conversion from copies to parity that release 0.4 has begun.
func TestOpensReleasedConversion(t *testing.T) {
	machine.Need(t, machine.FUSE)
	tree := expectedTree(t)
	t.Parallel()
	addresses := storedAddresses(t, conversionSite)
	s := openSite(t, harness.Release04, "conversion", func(s *site) { s.convertHalfway(addresses) })
	if s.glob("disk-*/*.copy") == nil || s.glob("disk-*/*.shard") == nil || s.glob("disk-store/*.shard") != nil {
		t.Fatalf("the archive is not in mid-conversion: %v", s.glob("disk-*/*"))
	}
	s.nodeFlags = []string{"--erase-after", "1s"}
	s.startNodes(siteNodes...)
	s.checkPooledTree(tree) // the conversion cannot end without the storage node

	s.startStorageNode()
	s.poll("the conversion to end", func() bool {
		p := query[report.Pool](s, "pool status")
		return p.Idle && hasOnlyLayout(p, 2, 1) && s.glob("disk-*/*.copy") == nil
	})
	s.waitHealthy()
	checkLongLived(t, s)
	s.checkShardsAreWhole(3)
	s.stopDataHolder()
	s.checkPooledTree(tree)
}
