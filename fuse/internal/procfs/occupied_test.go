package procfs

import (
	"maps"
	"slices"
	"testing"

	"dfs/internal/base/hostfile/mountinfo"
)

func TestOccupiedNamesOfAMountTable(t *testing.T) {
	mounts := mountinfo.Parse(`1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 0:50 / /mnt/dfs rw - fuse.dfs none rw
3 2 0:51 / /mnt/dfs/a\040b/point rw - tmpfs none rw
4 1 0:50 /source /media ro - fuse.dfs none rw
5 1 0:52 /foreign /mnt/other rw - fuse.dfs none rw
`)
	names := occupied{}
	for _, point := range names.addMounts(mounts, 50) {
		names.addBelow(point, "/media/cwd", "/mnt/dfs2/elsewhere", "/mnt/other/elsewhere")
	}
	delete(names, "")
	if got, want := slices.Sorted(maps.Keys(names)), []string{"a b", "cwd", "point", "source"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
