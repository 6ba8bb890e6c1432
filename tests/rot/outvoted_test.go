package rot

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// forgeBlock flips a bit in a node's copies of a block, and gives them fitting checksums.
func forgeBlock(t *testing.T, c *testcluster.Cluster, n *harness.Node, content []byte) {
	awaitCheckpoint(t, c, n)
	n.Process().Stop()
	difference := make([]byte, blockSize)
	difference[0] = 1
	forged := 0
	for _, f := range liveBlocks(t, n.Data) {
		if bytes.Equal(f.read(t), content) {
			writeAt(t, f.file, f.at, []byte{content[0] ^ 1})
			sum := f.sum ^ ^crc32.Update(^uint32(0), castagnoli, difference)
			writeAt(t, f.sums(), f.at/blockSize*4, binary.LittleEndian.AppendUint32(nil, sum))
			forged++
		}
	}
	if forged == 0 {
		t.Fatalf("the block files of node %s lack the block", n.ID)
	}
	n.Start()
	c.WaitReady()
}

// awaitCheckpoint returns when the block files of n have all that was written.
func awaitCheckpoint(t *testing.T, c *testcluster.Cluster, n *harness.Node) {
	c.Mounts[0].Sync()
	c.WaitApplied()
	written := c.StatusOf(n).Applied
	harness.Eventually(t, patience, "a checkpoint, so that no redo repairs the block", func() bool {
		harness.WriteRandom(t, c.Mounts[0].Path("filler"), "filler", 1, 60<<10)
		must(t, os.Remove(c.Mounts[0].Path("filler")))
		return c.StatusOf(n).Details.CheckpointIndex >= written
	})
}

func TestOutvotedBlockIsRepaired(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	c := testcluster.Start(t, testcluster.Options{Mounts: 1, NodeFlags: []string{"--checkpoint", "1048576"}})
	block := bytes.Repeat([]byte("sound..."), blockSize/8)
	content := append(bytes.Repeat([]byte("x"), blockSize), block...)
	must(t, os.WriteFile(c.Mounts[0].Path("file"), content, 0o644))
	for i := range 100 { // several pages of chunks
		name := "small-" + strconv.Itoa(i)
		harness.WriteRandom(t, c.Mounts[0].Path(name), name, 1, 2*blockSize)
	}
	harness.WriteRandom(t, c.Mounts[0].Path("film"), "film", 1, 4<<20)
	c.Says(t, `autocheck: every 7d at 03:00; last compare: none yet`, "status")
	c.Refuses(t, `--every must be`, "autocheck", "--every", "0s")
	c.CheckNoErrorLogged()

	first := c.Followers()[0]
	forgeBlock(t, c, first, block)
	c.Refuses(t, `outvotes node `+first.ID+`.*dfs compare --repair`, "compare")
	c.Says(t, `warning: the store of node `+first.ID+` differs`, "status")
	c.Says(t, `node `+first.ID+` was outvoted.*\n3 replicas are identical`, "compare", "--repair")
	if saved, err := os.ReadDir(filepath.Join(first.Data, "outvoted")); err != nil || len(saved) == 0 {
		t.Errorf("the overwritten chunk was not saved: %v", err)
	}

	second := c.WaitLeader()
	forgeBlock(t, c, second, block)
	c.Do(t, "node", "stepdown", "--to", second.ID)
	c.Refuses(t, `outvotes node `+second.ID, "compare")
	c.Do(t, "autocheck", "--every", "2s")
	harness.Eventually(t, patience, "the scheduled repair of the leader, beside a writer", func() bool {
		harness.WriteRandom(t, c.Mounts[0].Path("busy"), "busy", 1, 1<<20)
		must(t, os.Remove(c.Mounts[0].Path("busy")))
		record := testcluster.Query[admin.CheckRecord](t, c, "autocheck")
		return !record.Compare.Differs() && record.Fsck.SoundIndex > 0
	})
	c.Says(t, `schedule: off\nlast compare: .*no difference.*\nlast fsck: .*, 0 problems`, "autocheck", "--off")
	harness.Eventually(t, patience, "the warning about the leader's memory", func() bool {
		return slices.ContainsFunc(testcluster.Query[admin.Status](t, c, "status").Warnings,
			func(w admin.Warning) bool { return w.Kind == admin.WarnFailedCheck && w.Node == second.ID })
	})
	scheduled := testcluster.Query[admin.CheckRecord](t, c, "autocheck").Fsck.SoundIndex
	c.Check()
	if testcluster.Query[admin.CheckRecord](t, c, "autocheck").Fsck.SoundIndex <= scheduled {
		t.Error("the result of dfs fsck was not recorded")
	}
	if got, err := os.ReadFile(c.Mount().Path("file")); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the file has changed: %v", err)
	}
}
