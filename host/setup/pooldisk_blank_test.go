package setup

import (
	"context"
	"os"
	"testing"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/node/storage"
	"dfs/tests/support/expect"
	"dfs/tests/support/smalldisk"
)

// Status advises the path of the dead disk, which may be a directory below the mount point.
func TestBlankDiskGetsItsDirectory(t *testing.T) {
	add := func(dir string) error {
		_, err := new(Node).addPoolDisk(t.Context(), func(_ context.Context, _, dir string) (admin.AddedDisk, error) {
			return admin.AddedDisk{}, storage.Check("", []string{dir})
		}, dir)
		return err
	}
	blank, _ := smalldisk.Ext4(t, "300M", "^encrypt")
	expect.NoError(t, add(blank+"/pool"))
	expect.Names(t, blank, "lost+found", "pool")

	srv := smalldisk.New(t, "2m")
	expect.NoError(t, os.Mkdir(srv+"/unmounted", 0o755))
	for _, dir := range []string{srv + "/unmounted/pool", srv + "/mistyped", blank + "/mistyped"} {
		expect.Error(t, add(dir), errors.KindNotExist, "it does not exist")
	}
}
