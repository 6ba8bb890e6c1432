package disk_test

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/smalldisk"
)

// Some kernels serve O_DIRECT on an encrypted file from the page cache; see package directio. There, these tests depend
// on eviction alone.

// rottenBelowEncryption has two synced slots. The second is damaged on the device, and intact in the page cache.
func rottenBelowEncryption(t *testing.T) *rig {
	below := smalldisk.NewEncrypted(t, "128M")
	r := newRig(t, disk.OS{}, below.Dir)
	r.ok(r.put(0, slot.Full, 1))
	r.ok(r.put(1, slot.Full, 1))
	copies, err := filepath.Glob(filepath.Join(below.Dir, "*.copy"))
	r.ok(err)
	info, err := os.Stat(copies[0])
	r.ok(err)
	below.Rot(copies[0], info.Size()-1)
	r.ok(r.read(1, slot.Full, 1))
	return r
}

func TestAScrubFindsRotBelowEncryption(t *testing.T) {
	r := rottenBelowEncryption(t)
	bad, _, err := r.Verify(t.Context(), segment.Whole(), slot.Range(0, 2))
	r.ok(err)
	if bad != slot.SetOf(1) {
		t.Errorf("the scrub finds %d damaged slots, want only slot 1", bad.Count())
	}
}

// A process that is killed leaves slots without an entry in the summary.
func TestRecoveryReadsTheDiskBelowEncryption(t *testing.T) {
	r := rottenBelowEncryption(t)
	copies, err := filepath.Glob(filepath.Join(r.path, "*.copy"))
	r.ok(err)
	stored, err := os.ReadFile(copies[0])
	r.ok(err)
	r.Close()
	f, err := os.OpenFile(copies[0], os.O_WRONLY, 0)
	r.ok(err)
	_, err = f.Write(stored[:slot.BlockSize]) // takes back the entries that Close has written
	r.ok(cmp.Or(err, f.Close()))
	r.reopen()
	r.holds(slot.SetOf(0))
}

func TestTheProbeFindsADeadDeviceBelowEncryption(t *testing.T) {
	below := smalldisk.NewEncrypted(t, "16M")
	dir, err := disk.OS{}.Open(below.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = dir.Close() }()
	if err := dir.Probe(); err != nil {
		t.Fatal(err)
	}
	below.Kill()
	if dir.Probe() == nil {
		t.Error("the probe of a dead device succeeds")
	}
}
