package seglog

import (
	"path/filepath"
	"testing"

	"dfs/internal/space/diskspace"
	"dfs/tests/support/smalldisk"
)

// The log overwrites its segments, and counts on their space. Here its directory inherits compression.
func TestSegmentsAreOverwrittenInPlaceOnBtrfs(t *testing.T) {
	disk := smalldisk.Btrfs(t, "200M")
	smalldisk.Run(t, "chattr", "+c", disk)
	dir, err := OpenDir(filepath.Join(disk, "log"), false)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = dir.Close() }()
	f, err := dir.Open("segment", true)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if copies, err := diskspace.CopiesOnWrite(filepath.Join(disk, "log", "segment")); copies || err != nil {
		t.Errorf("copy-on-write: %v, error %v", copies, err)
	}
}
