package harness

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"dfs/tests/support/machine"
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

// awaitWraps waits until each member can unlock each other's store. dfs join waits for that too, but not with --no-start.
func (c *Cluster) awaitWraps() {
	c.t.Helper()
	Eventually(c.t, 30*time.Second, "the wraps for all members", func() bool {
		var status struct {
			Encryption struct {
				Directories []struct {
					Members []string `json:"unlocked_by"`
				} `json:"directories"`
			} `json:"encryption"`
		}
		out, _ := c.Try("status", "--json") // a warning changes the exit code
		if json.Unmarshal([]byte(out), &status) != nil {
			return false
		}
		wraps := 0
		for _, d := range status.Encryption.Directories {
			wraps += len(d.Members)
		}
		return wraps == len(c.Nodes)*(len(c.Nodes)-1)
	})
}
