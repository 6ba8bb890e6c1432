package rot

import (
	"bytes"
	"os"
	"testing"

	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestRepairDoesNotBelieveOneReplica(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.FUSE)
	c := testcluster.Start(t, testcluster.Options{Mounts: 1, NodeFlags: []string{"--checkpoint", "1048576"}})
	target := append([]byte{1}, bytes.Repeat([]byte("x"), blockSize-2)...) // the forgery makes a NUL of the first byte
	must(t, os.Symlink(string(target), c.Mounts[0].Path("link")))
	bad := c.Followers()[0]
	forgeBlock(t, c, bad, append(bytes.Clone(target), 0))
	c.Refuses(t, "dfs compare --repair", "fsck", "--repair", "--node", bad.ID)
	c.Says(t, "was outvoted", "compare", "--repair")
	c.Says(t, " 0 problems", "fsck", "--repair", "--node", bad.ID)
	if got, err := os.Readlink(c.Mount().Path("link")); err != nil || got != string(target) {
		t.Errorf("the link leads to %.9q: %v", got, err)
	}
}
