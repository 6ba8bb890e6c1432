package device

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"

	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

// TestGoldenFiles pins the header.
func TestGoldenFiles(t *testing.T) {
	h := header{deviceID: [16]byte{0: 1, 15: 16}, nodeID: "a", clusterID: "0123456789abcdef"}
	golden.Check(t, "device-header-v2.hex", h.encode())
	golden.Check(t, "device-header-v1.hex", firstHeader(h.encode()))
	h.layered = true
	golden.Check(t, "device-header-v3.hex", h.encode())
}

// firstHeader is the header b as the first version wrote it.
func firstHeader(b []byte) []byte {
	b = bytes.Clone(b)
	b[8] = 1
	return b
}

// firstEntry is the value of a map entry as the first version wrote it, with a count of present blocks.
func firstEntry(key, value []byte, present uint32) []byte {
	v := binary.LittleEndian.AppendUint32(bytes.Clone(value[:16]), present)
	return binary.LittleEndian.AppendUint32(v, crc.Update(crc.Checksum(key), v))
}

// firstDevice leaves a device as the first version wrote it, with 20 blocks of nines from block 256 of vdisk 5 on. now is its header in this version.
func firstDevice(t *testing.T, vol *fakeVolume) (dir string, now []byte) {
	t.Helper()
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, whole(5, 256, 20, 9))
	mustCheckpoint(t, d, "")
	err := d.bolt().Update(func(tx *bolt.Tx) error {
		key, b := mapKey(geom.ChunkOf(5, 256)), tx.Bucket(bucketChunks)
		return b.Put(key, firstEntry(key, b.Get(key), 20))
	})
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	path := filepath.Join(d.status.Dir, headerName)
	now, err = os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, firstHeader(now), 0o600); err != nil {
		t.Fatal(err)
	}
	return d.status.Dir, now
}

// TestFirstVersionLostSums: blocks whose checksums were lost before the conversion are damaged, not absent.
func TestFirstVersionLostSums(t *testing.T) {
	vol := newFakeVolume(1)
	dir, _ := firstDevice(t, vol)
	clear(vol.files[fileName(window.Large, 0, "sum")].pages[0][:512])
	if _, bad := mustRead(t, mustOpen(t, dir, vol), 5, 256, 256); len(bad) != 20 {
		t.Errorf("%d blocks are bad, 20 have lost their checksums", len(bad))
	}
}

// TestFirstVersion: a device that the first version has written is read, and refused by that version from then on. The map knows
// which blocks are present.
func TestFirstVersion(t *testing.T) {
	vol := newFakeVolume(1)
	dir, now := firstDevice(t, vol)
	d := mustOpen(t, dir, vol)
	if b, err := os.ReadFile(filepath.Join(dir, headerName)); err != nil || !bytes.Equal(b, now) {
		t.Errorf("the header is %x, want %x, %v", b, now, err)
	}
	if data, bad := mustRead(t, d, 5, 256, 20); len(bad) != 0 || bytes.Count(data, []byte{9}) != len(data) {
		t.Error("what the first version wrote:", bad)
	}
	d.Close()
	clear(vol.files[fileName(window.Large, 0, "sum")].pages[0][:512])
	if _, bad := mustRead(t, mustOpen(t, d.status.Dir, vol), 5, 256, 256); len(bad) != 20 {
		t.Errorf("%d blocks are bad after the loss of their checksums", len(bad))
	}
}

// storedVersions returns the versions of the header and of the first double-write frame, and the longest map value.
func storedVersions(t *testing.T, d *Device) (versions [3]int) {
	t.Helper()
	h, err := os.ReadFile(filepath.Join(d.status.Dir, headerName))
	check(t, err)
	head := make([]byte, blockSize)
	check(t, d.doubleFiles()[1-d.doubleCur()].ReadAt(head, 0))
	versions[0], versions[1] = int(h[8]), int(head[8])
	check(t, d.bolt().View(func(tx *bolt.Tx) error {
		return tx.Bucket(bucketChunks).ForEach(func(_, v []byte) error {
			versions[2] = max(versions[2], len(v))
			return nil
		})
	}))
	return versions
}

// TestFormatsRiseWithFirstSnapshot checks that a device writes only the old formats until its first snapshot.
func TestFormatsRiseWithFirstSnapshot(t *testing.T) {
	vol := newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	change := func() {
		mustApply(t, d, whole(5, 0, 2, 1))
		mustCheckpoint(t, d, "")
		mustApply(t, d, part(5, 0, 9, "one"), trim(5, 1, 1))
		mustCheckpoint(t, d, "")
	}
	check(t, d.SetSnapshots(0, nil))
	l, _, err := d.ReadLayer(geom.ChunkOf(5, 0), 0)
	check(t, err)
	check(t, d.PutLayer(l))
	check(t, d.ResetTo(1, nil))
	change()
	check(t, reclaimAll(d))
	if got, want := storedVersions(t, d), [3]int{2, 1, mapValueSize}; got != want {
		t.Errorf("without snapshots the formats are %v, want %v", got, want)
	}
	old, err := os.ReadFile(filepath.Join(d.status.Dir, headerName))
	check(t, err)
	mustSnapshot(t, d)
	if got, want := storedVersions(t, d), [3]int{3, 1, mapValueSize}; got != want {
		t.Errorf("before the first layer the formats are %v, want %v", got, want)
	}
	change()
	if got, want := storedVersions(t, d), [3]int{3, 2, layerValueSize}; got != want {
		t.Errorf("with layers the formats are %v, want %v", got, want)
	}

	check(t, d.Close())
	d = mustOpen(t, d.status.Dir, vol)
	wantKind(t, d.Apply(d.Applied()+1, whole(5, 0, 1, 2)), errors.KindInvalid, "have not been declared")
	check(t, d.Close())
	check(t, os.WriteFile(filepath.Join(d.status.Dir, headerName), old, 0o600))
	_, err = Open(d.status.Dir, testOptions(vol))
	wantKind(t, err, errors.KindCorrupt, "before the first snapshot")
}
