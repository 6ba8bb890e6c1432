package chunkmap

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

func FuzzMapEntry(f *testing.F) {
	key := mapKey(blockstore.ChunkID{VDisk: 1, Chunk: 2})
	f.Add(key, encodeEntry(key, Entry{Win: window.MakeID(window.Large, 3), Last: 4, Present: geom.SlotSet{5}}))
	f.Add([]byte{}, []byte{1})
	f.Fuzz(func(t *testing.T, k, v []byte) {
		id, e, err := decodeEntry(k, v)
		if err == nil && (!bytes.Equal(mapKey(id), k) || len(v) == mapValueSize && !bytes.Equal(encodeEntry(k, e), v)) {
			t.Fatal("an entry that is not what was read")
		}
	})
}

func FuzzMapState(f *testing.F) {
	f.Add(encodeState(State{Index: 1, Incomplete: true, Meta: []byte("m")}))
	f.Add([]byte{1, 2})
	f.Fuzz(func(t *testing.T, b []byte) {
		st, err := decodeState(b)
		if err == nil && !bytes.Equal(encodeState(st), b) {
			t.Fatal("a state that is not what was read")
		}
	})
}

// TestMapDamage: entries of the chunk map that cannot be are told, with what to do.
func TestMapDamage(t *testing.T) {
	key := mapKey(blockstore.ChunkID{VDisk: 1, Chunk: 3})
	if _, _, err := decodeEntry(key, encodeEntry(key, Entry{Win: window.MakeID(window.Small, 1)})); !errors.Is(err, errors.KindCorrupt) {
		t.Error("a large chunk in a small window:", err)
	}
	good := encodeState(State{Index: 7})
	good[0] ^= 1
	if _, err := decodeState(good); !errors.Is(err, errors.KindCorrupt) {
		t.Error("a state with a flipped bit:", err)
	}
}

func TestGoldenMap(t *testing.T) {
	key := mapKey(blockstore.ChunkID{VDisk: 1<<63 | 5, Chunk: 3})
	value := encodeEntry(key, Entry{Win: window.MakeID(window.Large, 77), Last: 1234, Present: geom.SlotSet{0: 1<<63 | 5, 3: 6}})
	golden.Check(t, "chunk-map-entry-v2.hex", append(bytes.Clone(key), value...))
	first := binary.LittleEndian.AppendUint32(slices.Concat(key, value[:16]), 200) // a count in place of the bitmap
	golden.Check(t, "chunk-map-entry-v1.hex", binary.LittleEndian.AppendUint32(first, crc.Checksum(first)))
	golden.Check(t, "chunk-map-state.hex", encodeState(State{Index: 99, Incomplete: true, Meta: []byte("the state machine"), DeviceID: [16]byte{0: 1, 15: 16}}))
}
