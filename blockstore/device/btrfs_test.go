package device

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/blockstore/device/internal/geom"
	"dfs/internal/space/diskspace"
	"dfs/tests/support/smalldisk"
)

func TestOverwritesTakeNoSpaceOnBtrfs(t *testing.T) {
	const chunks = 16
	dir := filepath.Join(smalldisk.Btrfs(t, "200M"), "blocks")
	d := mustOpen(t, dir, nil)
	freeAfterWriting := func(blocks int) int64 {
		for n := range uint64(chunks) {
			mustApply(t, d, whole(5, geom.ChunkFirst(2+n), blocks, byte(blocks)))
		}
		mustCheckpoint(t, d, "")
		check(t, unix.Syncfs(int(d.lockFile.Fd())))
		free, err := diskspace.Free(dir)
		check(t, err)
		return free
	}
	before := freeAfterWriting(geom.LargeBlocks)
	if taken := before - freeAfterWriting(geom.LargeBlocks-16); taken > 2<<20 {
		t.Errorf("overwrites took %d KiB", taken>>10)
	}
}
