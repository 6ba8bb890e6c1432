package pool

import (
	"path/filepath"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// Each loop device is a drive.
func TestStatusDoubtsWhatCannotProtectTheStore(t *testing.T) {
	tier.Long(t)
	var ssd *harness.Disk
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true, Prepare: func(c *harness.Cluster) {
		ssd = c.NewExt4Disk(512 * mib)
		c.Nodes[0].StoreOn(ssd)
	}})
	a := s.Nodes[0]
	for range 2 {
		a.AddDisk(s.NewExt4Disk(64 * mib))
	}
	backUpTo := func(job string, d *harness.Disk, pattern string) {
		t.Helper()
		repository := filepath.Join(d.Dir, "backups")
		s.Run("backup", "init", repository)
		out := s.Pipe(t, "", "backup", "job", "add", "--config", a.Config, job, repository)
		expect.Match(t, pattern, out)
		s.Run("backup", "job", "run", job)
	}
	const enable = "pool enable --copies 2 --across disks --store-is-mirrored"
	expect.Match(t, `the store lies on one drive, loop\d+`, s.Pipe(t, "", strings.Fields(enable)...))
	s.lineSays("status --check", `warning: .* on one drive, loop\d+.*\nhealthy: .*the store has no second copy`)
	s.lineSays("pool set --store-is-mirrored=false", "")
	s.writePooled("film", mib)

	backUpTo("near", ssd, "warning: backup job near .* drive of the store")
	backUpTo("pooled", a.Disks[0], "warning: backup job pooled .* drive of the pool disk")
	s.lineSays("status --check", `(?s)job near .*job pooled .*no job has backed up.*\nhealthy: .*no second copy`)

	backUpTo("apart", s.NewExt4Disk(64*mib), "runs job apart")
	s.Run("backup", "job", "rm", "near")
	s.Run("backup", "job", "rm", "pooled")
	if out := s.Run("status", "--check"); strings.Contains(out, "drive") || !strings.Contains(out, "since the backup of") {
		t.Errorf("with a backup on a drive of its own, status says:\n%s", out)
	}
}

func TestALoneBoxRestoresMoreThanItsNewStoreHolds(t *testing.T) {
	tier.Long(t)
	old, _ := newLoneBox(t, 3)
	old.lineSays(enableOnOneBox+" --store-is-mirrored", "the pool is enabled")
	old.writePooled("film", 40*mib)
	repository := filepath.Join(t.TempDir(), "repository")
	old.Run("backup", "init", repository)
	old.Run("backup", repository)

	fresh := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, NodeFlags: []string{"--capacity", "32M"}})
	s := &site{Cluster: fresh, t: t, mount: fresh.Mount()}
	a := s.Nodes[0]
	for range 3 {
		a.AddDisk(s.NewDisk(64 * mib))
	}
	s.mount.Unmount()
	s.Refuses(t, "too small", "restore", repository)
	s.lineSays(enableOnOneBox, "the pool is enabled")
	s.lineSays("status --check", "warning: no job has backed up the only store")
	s.Run("restore", repository)
	s.Run("backup", "job", "add", "--config", a.Config, "night", repository)
	s.Run("backup", "job", "run", "night")
	harness.SameTree(t, "restored", old.want, harness.Hashes(t, s.Mount().Dir))
}
