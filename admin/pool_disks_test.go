package admin

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func TestAMountPointNamesItsPoolDisk(t *testing.T) {
	pool := &Pool{Nodes: []PoolNode{{ID: "box1", Disks: []PoolDisk{{ID: "1", Path: "/srv/disk1/.dfs-pool"},
		{ID: "2", Path: "/srv/disk2/pool"}, {ID: "3", Path: "/srv/disk3"}, {ID: "4", Path: "/srv/disk3/.dfs-pool"}}}}}
	for name, want := range map[string]string{"box1:/srv/disk1": "1", "box1:/srv/disk2/": "2", "box1:/srv/disk2/pool": "2"} {
		if got, err := findDisk(pool, name); got.ID != want {
			t.Errorf("%s is disk %q: %v", name, got.ID, err)
		}
	}
	_, err := findDisk(pool, "box1:/srv")
	expect.Error(t, err, errors.KindNotExist, "there is no disk")
	_, err = findDisk(pool, "box1:/srv/disk3")
	expect.Error(t, err, errors.KindInvalid, "fits the disks")
}
