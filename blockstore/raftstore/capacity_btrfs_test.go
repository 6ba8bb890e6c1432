package raftstore

import (
	"path/filepath"
	"testing"

	"dfs/internal/testing/smalldisk"
	"dfs/wal"
)

func TestSubvolumesShareFreeSpace(t *testing.T) {
	shared, other := smalldisk.Btrfs(t, "200M"), smalldisk.Btrfs(t, "200M")
	var nodes []PeerUsage
	for name, disk := range map[string]string{"a": shared, "b": shared, "c": shared, "d": other} {
		dir := filepath.Join(disk, name)
		smalldisk.Run(t, "btrfs", "subvolume", "create", dir)
		id, err := hostFileSystem(dir)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, PeerUsage{Free: 3000 * wal.BlockSize, FSID: id})
	}
	if got := capacityOf(nodes); got != 900 {
		t.Errorf("a capacity of %d blocks, want 90%% of a third of 3000", got)
	}
}
