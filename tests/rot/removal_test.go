package rot

import (
	"os"
	"testing"

	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestRemovalOfABoxRepairsTheLastStoreFirst(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, NoPool: true, Mounts: 1, NodeFlags: []string{"--checkpoint", "1048576"}})
	staying, leaving := c.Nodes[0], c.Nodes[1]
	must(t, os.WriteFile(c.Mounts[0].Path("note"), noteText, 0o644))
	awaitCheckpoint(t, c, staying)
	c.Mounts[0].Unmount()
	staying.Process().Stop()
	(&rottenBox{Cluster: c, t: t}).rotBlocksWith(string(noteText[:blockSize]))
	staying.Start()
	c.WaitReady()

	c.Do(t, "node", "remove", "--force", leaving.ID)
	leaving.Kill()
	c.Forget(leaving)
	expect.Content(t, c.Mount().Path("note"), string(noteText))
}
