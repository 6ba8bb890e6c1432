package device

import (
	"bytes"
	"path/filepath"
	"testing"

	"dfs/blockstore/device/internal/window"
	"dfs/tests/support/smalldisk"
)

// The page cache keeps the good block, and some kernels serve O_DIRECT from there; see package directio.
func TestAScrubFindsRotBelowEncryption(t *testing.T) {
	disk := smalldisk.NewEncrypted(t, "128M")
	d := mustOpen(t, disk.Dir, nil)
	d.EndRedo()
	mustApply(t, d, whole(5, 0, 3, 1))
	mustCheckpoint(t, d, "")
	mustRead(t, d, 5, 0, 3)
	disk.Rot(filepath.Join(disk.Dir, fileName(window.Small, 0, "data")), blockSize)
	if cached, bad := mustRead(t, d, 5, 1, 1); len(bad) > 0 || !bytes.Equal(cached, filled(1)) {
		t.Fatal("the page cache lacks the good block")
	}

	bad, _, err := d.ScrubNext(nil, 10)
	if err != nil || len(bad) != 1 || bad[0].Block != 1 {
		t.Fatalf("scrub: damaged blocks %+v, error %v; want block 1 and no error", bad, err)
	}
	if done, err := d.Repair(bad[0], filled(1), true); !done || err != nil {
		t.Fatalf("repair: done %v, error %v", done, err)
	}
	if bad, _, err := d.ScrubNext(nil, 10); err != nil || len(bad) > 0 {
		t.Errorf("scrub after the repair: damaged blocks %+v, error %v", bad, err)
	}
}
