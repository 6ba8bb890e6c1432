package backup

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// The chain of a cluster without a pool restores into a pool, and the new cluster is backed up while its disks change.
func TestBackupsWithAPool(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old := testcluster.Start(t, testcluster.Options{Plain: true, Nodes: 1, NoPool: true})
	m, dir := old.Mount(), filepath.Join(t.TempDir(), "old")
	harness.WriteRandom(t, m.Path("film"), "film", 1, 48<<20)
	full, _ := testcluster.AddToChain(t, old.Try, dir)
	work(t, []*harness.Mount{m})
	incremental, _ := testcluster.AddToChain(t, old.Try, dir)
	want := harness.Hashes(t, m.Dir)

	c := testcluster.Start(t, testcluster.Options{NodeFlags: []string{"--capacity", "32M"}, NoPool: true})
	c.Refuses(t, "too small", "restore", dir)
	c.EnablePool(harness.Pool{})
	restoreDuringHealing(t, c, []string{full, incremental})
	m = c.Mount()
	harness.SameTree(t, "restored", want, harness.Hashes(t, m.Dir))
	c.Check()

	dir = filepath.Join(t.TempDir(), "new")
	c.WaitIdle()
	backUp(t, c, dir)
	drained := c.PoolStatus().Nodes[0].Disks[0].ID
	c.Nodes[0].AddDisk(c.NewDisk(512 << 20))
	c.Run("disk", "drain", drained)
	c.WaitIdle()
	second := backUp(t, c, dir)
	if second.Full || second.Read > 0 {
		t.Errorf("after the drain: %+v", second)
	}
	must(t, os.Truncate(m.Path("film"), 8<<20))
	if got := testcluster.Query[freedSpace](t, c, "snapshot", "space", second.Snapshot); got.Pool != 40<<20 {
		t.Errorf("the snapshot would free %+v", got)
	}
	wantDu(t, c, []duRow{{"/", 12, 32, 40, false}}, "--depth", "0")
	backUp(t, c, dir)
	harness.SameTree(t, "extracted", harness.Hashes(t, m.Dir), c.BackupHashes(t, dir))
}

// restoreDuringHealing stalls the pipe of a restore while copies are added, so the leader recalls the open grant.
func restoreDuringHealing(t *testing.T, c *testcluster.Cluster, files []string) {
	var chain []byte
	for _, file := range files {
		data, err := os.ReadFile(file)
		must(t, err)
		chain = append(chain, data...)
	}
	cmd := command(t, c, "restore", "--config", c.Config, "-")
	var messages bytes.Buffer
	cmd.Stderr = &messages
	pipe, err := cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	_, err = pipe.Write(chain[:28<<20])
	must(t, err)
	c.WaitPool("the first slots", func(p report.Pool) bool { return p.UsedBytes >= 20<<20 })
	c.Run("pool", "set", "--copies", "3")
	c.WaitPool("third copies", func(p report.Pool) bool { return p.Copies == 3 && p.Safety.DegradedSegments == 0 })
	_, err = pipe.Write(chain[28<<20:])
	if err := cmp.Or(err, pipe.Close(), cmd.Wait()); err != nil || strings.Contains(messages.String(), "run dfs fsck") {
		t.Fatalf("%v: %s", err, &messages)
	}
}
