package device

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"

	"dfs/blockstore"
	"dfs/internal/crc"
	"dfs/internal/errors"
	"dfs/internal/testing/golden"
	"dfs/wal"
)

var (
	sampleChunk  = blockstore.ChunkID{VDisk: 1<<63 | 5, Chunk: 3}
	sampleLayers = []entry{
		{win: makeWindow(large, 77), last: 1234, birth: 1000, flags: flagUnpunched, present: slotSet{5, 3: 6}, holes: slotSet{2}},
		{win: noWindow, last: 1300, birth: 1250, holes: slotSet{5}},
	}
)

func TestGoldenLayers(t *testing.T) {
	h := header{deviceID: [16]byte{0: 1, 15: 16}, nodeID: "a", clusterID: "0123456789abcdef", layered: true}
	golden.Check(t, "device-header-v3.hex", h.encode())

	var entries []byte
	for _, l := range sampleLayers {
		key := layerKey(sampleChunk, l.birth)
		value := encodeLayer(key, &l)
		if id, got, err := decodeLayer(key, value); err != nil || id != sampleChunk || !reflect.DeepEqual(got, l) {
			t.Errorf("decoded %v %+v, %v; want %+v", id, got, err, l)
		}
		entries = slices.Concat(entries, key, value)
	}
	golden.Check(t, "chunk-map-entry-v3.hex", entries)

	images := []image{
		{Addr: wal.Addr{VDisk: 1<<63 | 5, Block: 700}, entry: 0x01020304, layered: true, win: makeWindow(large, 77)},
		{Addr: wal.Addr{VDisk: 1, Block: 2}, entry: 7, layered: true, win: makeWindow(small, 9)},
	}
	golden.Check(t, "double-head-v2.hex", encodeDoubleHead([16]byte{0: 1, 15: 16}, 0x1122334455667788, 3, 99, images)[:128])
}

func resealLayer(key, v []byte) {
	binary.LittleEndian.PutUint32(v[layerValueSize-4:], crc.Update(crc.Checksum(key), v[:layerValueSize-4]))
}

func TestLayerEntryRefused(t *testing.T) {
	key := layerKey(sampleChunk, sampleLayers[0].birth)
	for name, c := range map[string]struct {
		at    int
		value byte
		kind  errors.Kind
	}{
		"a newer version":            {0, 4, errors.KindTooNew},
		"an unknown flag":            {1, 2, errors.KindTooNew},
		"an unknown location":        {2, 2, errors.KindTooNew},
		"blocks without a window":    {2, locationNone, errors.KindCorrupt},
		"a window of the wrong size": {11, 0, errors.KindCorrupt},
		"a hole in a present slot":   {52, 1, errors.KindCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			v := encodeLayer(key, &sampleLayers[0])
			v[c.at] = c.value
			_, _, err := decodeLayer(key, v)
			wantKind(t, err, errors.KindCorrupt, "damaged")
			resealLayer(key, v)
			_, _, err = decodeLayer(key, v)
			wantKind(t, err, c.kind)
		})
	}
}

func FuzzLayerEntry(f *testing.F) {
	for _, l := range sampleLayers {
		key := layerKey(sampleChunk, l.birth)
		f.Add(key, encodeLayer(key, &l))
	}
	f.Fuzz(func(t *testing.T, key, v []byte) {
		if len(v) != layerValueSize {
			return
		}
		resealLayer(key, v)
		id, e, err := decodeLayer(key, v)
		if err != nil {
			return
		}
		_, again, err := decodeLayer(key, encodeLayer(key, &e))
		if err != nil || !reflect.DeepEqual(again, e) || !bytes.Equal(layerKey(id, e.birth), key) {
			t.Fatalf("%+v became %+v, %v", e, again, err)
		}
	})
}

// storedVersions returns the versions of the header and of the first double-write frame, and the longest map value.
func storedVersions(t *testing.T, d *Device) (versions [3]int) {
	t.Helper()
	h, err := os.ReadFile(filepath.Join(d.dir, headerName))
	check(t, err)
	head := make([]byte, blockSize)
	check(t, d.double.files[1-d.double.cur].readAt(head, 0))
	versions[0], versions[1] = int(h[8]), int(head[8])
	check(t, d.store.(*boltMap).view(func(tx *bolt.Tx) error {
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
	l, _, err := d.ReadLayer(chunkOf(5, 0), 0)
	check(t, err)
	check(t, d.PutLayer(l))
	check(t, d.ResetTo(1, nil))
	change()
	check(t, reclaimAll(d))
	if got, want := storedVersions(t, d), [3]int{2, 1, mapValueSize}; got != want {
		t.Errorf("without snapshots the formats are %v, want %v", got, want)
	}
	old, err := os.ReadFile(filepath.Join(d.dir, headerName))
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
	d = mustOpen(t, d.dir, vol)
	wantKind(t, d.Apply(d.Applied()+1, whole(5, 0, 1, 2)), errors.KindInvalid, "have not been declared")
	check(t, d.Close())
	check(t, os.WriteFile(filepath.Join(d.dir, headerName), old, 0o600))
	_, err = Open(d.dir, testOptions(vol))
	wantKind(t, err, errors.KindCorrupt, "before the first snapshot")
}
