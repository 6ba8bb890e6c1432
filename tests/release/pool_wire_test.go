package release

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

// TestMixedPool has a leader of one build manage disks and mounts of both, heal a disk, and enforce a quota.
func TestMixedPool(t *testing.T) {
	tier.Long(t)
	bothWays(t, func(t *testing.T, b builds) {
		c := b.start(t, 3)
		c.EnablePool(harness.Pool{HealAfter: time.Hour})
		mounts := []*harness.Mount{c.Mount()}
		must(t, os.WriteFile(mounts[0].Path("before"), filler, 0o644))
		mounts[0].Sync()
		c.Run("pool", "set", "--copies", "3") // so each build stores all data
		c.WaitPooled(len(filler))

		changed := c.Followers()[0]
		restartAs(t, c, b.second, changed)
		mounts = append(mounts, c.Mount(), c.Mount("-o", "via"))
		checkBulkSharing(t, mounts)
		checkSharedQuota(t, c, mounts)

		spare, lost := c.NewDisk(0), changed.Disks[0]
		c.AddStorage(storageNode, spare)
		lost.Lose()
		c.WaitPool("healing to the storage node", func(p report.Pool) bool {
			return lost.In(p).Segments == 0 && p.Safety.DegradedSegments == 0
		})
		c.Run("disk", "forget", lost.In(c.PoolStatus()).ID)
		for _, m := range mounts {
			checkFile(t, m.Path("before"), filler)
			m.Unmount()
		}
		for _, binary := range []string{b.first, b.second} {
			c.UseBinary(binary)
			c.Run("status", "--wait-healthy")
			c.Run("scrub")
			c.Check()
		}
	})
}

// TestMixedParity has each build cut, store and decode shards of the other.
func TestMixedParity(t *testing.T) {
	tier.Long(t)
	bothWays(t, func(t *testing.T, b builds) {
		c := b.start(t, 3)
		c.EnablePool(harness.Pool{HealAfter: time.Hour})
		mounts := []*harness.Mount{c.Mount()}
		must(t, os.WriteFile(mounts[0].Path("before"), filler, 0o644))
		mounts[0].Sync()
		c.WaitPooled(len(filler))

		followers := c.Followers()
		restartAs(t, c, b.second, followers[0])
		c.Run("pool", "set", "--parity", "1")
		c.WaitPool("the conversion", func(p report.Pool) bool { return p.Idle && hasOnlyLayout(p, 2, 1) })
		mounts = append(mounts, c.Mount())
		checkBulkSharing(t, mounts)
		unmountAll(mounts...)
		c.Run("scrub")
		c.Check()

		stopCleanly(t, followers[1]) // one box of each build remains
		for _, binary := range []string{b.first, b.second} {
			c.UseBinary(binary)
			m := c.Mount()
			checkFile(t, m.Path("before"), filler)
			for _, writer := range mounts {
				name := filepath.Base(writer.Dir)
				checkFile(t, m.Path(name), pattern(name, bulkBytes))
			}
			m.Unmount()
		}
	})
}

const bulkBytes = 5 << 20

// checkBulkSharing has each mount write a file that is large enough for the pool. All mounts then read it.
func checkBulkSharing(t *testing.T, mounts []*harness.Mount) {
	t.Helper()
	for _, writer := range mounts {
		name := filepath.Base(writer.Dir)
		data := pattern(name, bulkBytes)
		must(t, os.WriteFile(writer.Path(name), data, 0o644))
		writer.Sync()
		for _, reader := range mounts {
			checkFile(t, reader.Path(name), data)
		}
	}
}

func checkSharedQuota(t *testing.T, c *harness.Cluster, mounts []*harness.Mount) {
	t.Helper()
	must(t, os.Mkdir(mounts[0].Path("limited"), 0o755))
	c.Run("quota", "set", "/limited", "--size", "1M")
	for i, m := range mounts {
		if err := os.WriteFile(m.Path("limited/file"), filler, 0o644); !errors.Is(err, syscall.EDQUOT) {
			t.Errorf("mount %d writes beyond the quota: %v", i, err)
		}
	}
}

// TestJobsChangeBuilds has the command of one build add remote jobs to a node of the other. The node then changes its
// build, and continues with the stored jobs, credentials and repositories.
func TestJobsChangeBuilds(t *testing.T) {
	tier.Long(t)
	bothWays(t, func(t *testing.T, b builds) {
		servers := map[string]*targettest.Server{
			"sftp": targettest.SFTP(t, t.TempDir(), ""), "s3": targettest.S3(t, t.TempDir()),
		}
		s := newSite(t, b.release)
		s.found(harness.FreeAddress(t))
		s.restartAs(b.first)
		s.binary = b.second
		must(t, os.WriteFile(s.path("file"), filler, 0o644))
		s.run("cp file dfs:/first")
		for name, server := range servers {
			s.env = server.Environ()
			s.run("backup init --no-encryption " + server.URL("r"))
			s.run("backup job add " + name + " " + server.URL("r") + " --keep 2 --at " + notSoon())
			s.run("backup job run " + name)
		}

		s.restartAs(b.second)
		s.binary = b.first
		s.run("cp file dfs:/second")
		for name, server := range servers {
			s.env = server.Environ()
			s.run("backup job run " + name)
			s.run("backup job run " + name)
			if kept := s.backupNumbers(server.URL("r")); !slices.Equal(kept, []int{2, 3}) {
				t.Errorf("job %s has left the backups %v", name, kept)
			}
			s.run("backup verify " + server.URL("r"))
			s.checkExtract(server.URL("r"), "/first", filler)
			s.checkExtract(server.URL("r"), "/second", filler)
		}
	})
}

// restartAs restarts the only node of a site with another binary.
func (s *site) restartAs(binary string) {
	s.t.Helper()
	s.processes[0].Stop()
	s.processes = nil
	s.binary = binary
	s.startNodes(siteNodes[0])
	s.waitHealthy()
}
