package pool

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const unknownData = "disks hold data that this store does not know"

// image is a copy of some directories, and the files that the cluster had at the time.
type image struct {
	copies map[string]string // by the path of the original
	want   map[string]string
}

func (s *site) stores() (dirs []string) {
	for _, n := range s.Nodes {
		dirs = append(dirs, n.Data)
	}
	return dirs
}

// takeImage needs stopped nodes, like putBack.
func (s *site) takeImage(dirs ...string) image {
	taken := image{copies: map[string]string{}, want: maps.Clone(s.want)}
	for _, dir := range dirs {
		taken.copies[dir] = filepath.Join(s.t.TempDir(), "image")
		testcluster.RunProgram(s.t, "cp", "-a", dir, taken.copies[dir])
	}
	return taken
}

func (s *site) putBack(taken image) {
	for dir, saved := range taken.copies {
		testcluster.RunProgram(s.t, "find", dir, "-mindepth", "1", "-delete")
		testcluster.RunProgram(s.t, "cp", "-aT", saved, dir)
	}
	s.want = maps.Clone(taken.want)
}

// reboot calls between while no node and no mount runs.
func (s *site) reboot(between func()) {
	s.halt()
	between()
	s.boot()
}

func (s *site) halt() {
	s.mount.Unmount()
	for _, n := range s.Nodes {
		n.Process().Stop()
	}
}

func (s *site) boot() {
	for _, n := range s.Nodes {
		n.Start()
	}
	s.WaitReady()
	s.mount = s.Mount()
}

func (s *site) writeSeries(prefix string, count int, bytes int64) {
	before := s.PoolStatus().UsedBytes
	for n := range count {
		s.write(fmt.Sprint(prefix, n), bytes)
	}
	s.WaitPool("the films to move", func(p report.Pool) bool { return p.UsedBytes >= before+uint64(count)*uint64(bytes) })
}

// newErasingBox has a pool whose disks erase without a wait.
func newErasingBox(t *testing.T) (*site, *harness.Node) {
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true, Prepare: func(c *harness.Cluster) {
		c.EraseAfter(time.Millisecond)
	}})
	for range 3 {
		s.Nodes[0].AddDisk(s.NewDisk(128 * mib))
	}
	return s, s.Nodes[0]
}

func TestARolledBackStoreDestroysNoNewerFile(t *testing.T) {
	s, a := newErasingBox(t)
	s.Run(strings.Fields(enableOnOneBox + " --store-is-mirrored")...)
	s.writeSeries("older", 2, mib)
	var old, right image
	s.reboot(func() { old = s.takeImage(a.Data) })
	s.writeSeries("newer", 60, mib)
	s.CheckNoErrorLogged()

	s.reboot(func() {
		right = s.takeImage(a.Data)
		s.putBack(old)
	})
	s.checkReadOnly(s.mount, "older0")
	s.verify("on the old store")
	if code, out := s.Exit("status", "--check"); code != 4 || !strings.Contains(out, unknownData) {
		t.Errorf("status exits with %d:\n%s", code, out)
	}
	if code, out := s.Exit("fsck"); code == 0 || !strings.Contains(out, unknownData) {
		t.Errorf("fsck exits with %d:\n%s", code, out)
	}

	s.reboot(func() { s.putBack(right) })
	s.verify("on the right store")
	s.paste(s.advice(admin.FaultOldStore), "dfs pool resume")
	s.WaitIdle()
	s.Run("status", "--wait-healthy")
	s.Check()
	s.verify("after the resume")
}

func TestAdoptRefusesAnOldStore(t *testing.T) {
	tier.Long(t)
	s, a := newErasingBox(t)
	s.Run(strings.Fields(enableOnOneBox + " --store-is-mirrored")...)
	s.writeSeries("older", 1, mib)
	var old image
	s.reboot(func() { old = s.takeImage(a.Data) })
	s.writeSeries("newer", 2, mib)

	s.reboot(func() {
		adopt := func(config string, flags ...string) (string, error) {
			return testcluster.TryProgram(t, "", harness.Binary(t),
				append([]string{"node", "adopt", "--no-start", "--config", config, "--data", a.Data}, flags...)...)
		}
		_, err := adopt(a.Config)
		must(t, err)
		s.putBack(old)
		reinstalled := filepath.Join(t.TempDir(), "dfs")
		for _, config := range []string{reinstalled, a.Config} {
			if out, err := adopt(config); err == nil || !strings.Contains(out, "--accept-old-store") {
				t.Errorf("adopt has not refused the old store: %v\n%s", err, out)
			}
		}
		if written, _ := os.ReadDir(reinstalled); len(written) > 0 {
			t.Errorf("the refused command has left %v", written)
		}
		out, err := adopt(a.Config, "--accept-old-store")
		must(t, err)
		expect.Match(t, "older than its pool disks.*dfs pool resume", out)
	})
	s.paste(s.advice(admin.FaultOldStore), "dfs pool resume")
	s.Run("status", "--wait-healthy")
	s.verify("on the old store")
}

func TestAStoreFromBeforeItsPoolIsOld(t *testing.T) {
	tier.Long(t)
	s, a := newErasingBox(t)
	s.write("oldest", 1)
	var old, right image
	s.reboot(func() { old = s.takeImage(a.Data) })
	s.Run(strings.Fields(enableOnOneBox + " --store-is-mirrored")...)
	s.writeSeries("newer", 4, mib)
	s.reboot(func() {
		right = s.takeImage(a.Data)
		s.putBack(old)
	})
	expect.Match(t, "enable the pool again", s.advice(admin.FaultOldStore).Next)
	s.Run(strings.Fields(enableOnOneBox + " --store-is-mirrored")...)
	s.checkReadOnly(s.mount, "oldest")
	s.advice(admin.FaultOldStore)
	s.reboot(func() { s.putBack(right) })
	s.verify("on the right store")
}

// The mark also outlasts a recovery, after which a clean fsck would otherwise resume the pool.
func TestThreeBoxesStartFromOldImages(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Prepare: func(c *harness.Cluster) { c.EraseAfter(time.Millisecond) }})
	s.writeSeries("older", 1, mib)
	var old, right image
	s.reboot(func() { old = s.takeImage(s.stores()...) })
	s.writeSeries("newer", 8, mib)
	s.reboot(func() {
		right = s.takeImage(s.stores()...)
		s.putBack(old)
	})
	s.checkReadOnly(s.mount, "older0")
	s.advice(admin.FaultOldStore)
	s.reboot(func() { s.putBack(right) })
	s.verify("on the right stores")

	s.advice(admin.FaultOldStore)
	s.mount.Unmount()
	s.WaitApplied()
	for _, n := range s.Nodes {
		n.Kill()
	}
	s.Nodes = s.Nodes[:1]
	s.Run("node", "recover", "--config", s.Nodes[0].Config, "--yes")
	s.Nodes[0].Start()
	s.advice(admin.FaultOldStore)
}

// The cluster and its disks go back together, as with a clone of all machines. One disk stays that of the clone.
func TestOneDiskComesFromANewerClone(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{})
	s.writeSeries("older", 2, mib)
	var original image
	s.reboot(func() {
		original = s.takeImage(append(s.stores(), s.Nodes[0].Disks[0].Dir, s.Nodes[1].Disks[0].Dir)...)
	})
	s.writeSeries("cloned", 4, mib)
	s.reboot(func() { s.putBack(original) })
	fault := s.advice(admin.FaultOldStore)
	if newer := s.Nodes[2]; fault.Node != newer.ID || !strings.Contains(fault.Cause, newer.Disks[0].Dir) {
		t.Errorf("the fault does not name the disk: %+v", fault)
	}
	s.paste(fault, "dfs pool resume")
	s.writeSeries("later", 4, mib)
	s.Run("status", "--wait-healthy")
	s.Check()
	s.verify("after the resume")
}
