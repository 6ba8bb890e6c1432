package setup

import (
	"os"
	"testing"

	"dfs/internal/base/hostfile/subdir"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

func TestAMountPointWithoutItsDiskKeepsItsName(t *testing.T) {
	tank := smalldisk.New(t, "2m")
	store := tank + "/dfs"
	expect.WriteFile(t, tank+"/film", "film")
	expect.NoError(t, os.Mkdir(store, 0o755))
	expect.NoError(t, hideUsed(subdir.Store, store))
	expect.Names(t, tank, "dfs", "film")

	expect.WriteFile(t, store+"/node.json", "{}")
	expect.NoError(t, hideUsed(subdir.Store, store))
	expect.Names(t, tank, ".dfs-store", "dfs", "film")
}
