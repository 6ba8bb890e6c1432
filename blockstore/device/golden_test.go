package device

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"dfs/blockstore"
	"dfs/internal/crc"
	"dfs/internal/testing/golden"

	bolt "go.etcd.io/bbolt"
)

// TestGoldenFiles pins the header, the chunk map's entries and state, and the checksums.
func TestGoldenFiles(t *testing.T) {
	h := header{deviceID: [16]byte{0: 1, 15: 16}, nodeID: "a", clusterID: "0123456789abcdef"}
	golden.Check(t, "device-header-v2.hex", h.encode())
	golden.Check(t, "device-header-v1.hex", firstHeader(h.encode()))

	key := mapKey(blockstore.ChunkID{VDisk: 1<<63 | 5, Chunk: 3})
	value := encodeEntry(key, entry{win: makeWindow(large, 77), last: 1234, present: slotSet{0: 1<<63 | 5, 3: 6}})
	golden.Check(t, "chunk-map-entry-v2.hex", append(bytes.Clone(key), value...))
	golden.Check(t, "chunk-map-entry-v1.hex", append(bytes.Clone(key), firstEntry(key, value, 200)...))
	golden.Check(t, "chunk-map-state.hex", encodeState(mapState{index: 99, incomplete: true, meta: []byte("the state machine"), deviceID: [16]byte{0: 1, 15: 16}}))

	zeros, text := make([]byte, blockSize), bytes.Repeat([]byte("dfs block "), blockSize/10+1)[:blockSize]
	sums := binary.LittleEndian.AppendUint32(nil, blockSum(1, 2, zeros))
	sums = binary.LittleEndian.AppendUint32(sums, blockSum(1<<63|5, 700, text))
	sums = binary.LittleEndian.AppendUint32(sums, blockSum(1<<63|5, 700, text)^suspectMask)
	golden.Check(t, "checksums.hex", sums)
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
	err := d.store.(*boltMap).db.Update(func(tx *bolt.Tx) error {
		key, b := mapKey(chunkOf(5, 256)), tx.Bucket(bucketChunks)
		return b.Put(key, firstEntry(key, b.Get(key), 20))
	})
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	path := filepath.Join(d.dir, headerName)
	now, err = os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, firstHeader(now), 0o600); err != nil {
		t.Fatal(err)
	}
	return d.dir, now
}

// TestFirstVersionLostSums: blocks whose checksums were lost before the conversion are damaged, not absent.
func TestFirstVersionLostSums(t *testing.T) {
	vol := newFakeVolume(1)
	dir, _ := firstDevice(t, vol)
	clear(vol.files[fileName(large, 0, "sum")].pages[0][:512])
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
	clear(vol.files[fileName(large, 0, "sum")].pages[0][:512])
	if _, bad := mustRead(t, mustOpen(t, d.dir, vol), 5, 256, 256); len(bad) != 20 {
		t.Errorf("%d blocks are bad after the loss of their checksums", len(bad))
	}
}
