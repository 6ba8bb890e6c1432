package harness

import (
	"os"
	"path/filepath"

	"dfs/internal/testing/machine"
)

// encryptedDiskBytes is the size of the disks that Options.Encrypt makes. Their images are sparse.
const encryptedDiskBytes = 2 << 30

// ensureEncryptableStore gives the node a loop disk, unless the test has chosen or mounted its data directory.
func (n *Node) ensureEncryptableStore() {
	c := n.cluster
	c.t.Helper()
	machine.Need(c.t, machine.Encryption)
	if _, err := os.Stat(n.Data); os.IsNotExist(err) && filepath.Dir(n.Data) == c.Dir {
		n.StoreOn(c.NewExt4Disk(encryptedDiskBytes))
	}
}
