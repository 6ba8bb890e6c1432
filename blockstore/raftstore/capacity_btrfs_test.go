package raftstore

import (
	"path/filepath"
	"testing"

	"dfs/tests/support/smalldisk"
)

func TestSubvolumesShareFreeSpace(t *testing.T) {
	shared, other := smalldisk.Btrfs(t, "200M"), smalldisk.Btrfs(t, "200M")
	ids := map[string]string{}
	for name, disk := range map[string]string{"a": shared, "b": shared, "c": shared, "d": other} {
		dir := filepath.Join(disk, name)
		smalldisk.Run(t, "btrfs", "subvolume", "create", dir)
		id, err := hostFileSystem(dir)
		if err != nil {
			t.Fatal(err)
		}
		ids[name] = id
	}
	if ids["a"] != ids["b"] || ids["a"] != ids["c"] || ids["a"] == ids["d"] {
		t.Errorf("only a, b and c share a file system, but the ids are %q", ids)
	}
}
