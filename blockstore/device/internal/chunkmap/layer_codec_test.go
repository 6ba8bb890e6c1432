package chunkmap

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

var (
	sampleChunk  = blockstore.ChunkID{VDisk: 1<<63 | 5, Chunk: 3}
	sampleLayers = []Entry{
		{Win: window.MakeID(window.Large, 77), Last: 1234, Birth: 1000, flags: flagUnpunched, Present: geom.SlotSet{5, 3: 6}, holes: geom.SlotSet{2}},
		{Win: window.None, Last: 1300, Birth: 1250, holes: geom.SlotSet{5}},
	}
)

func TestGoldenLayers(t *testing.T) {
	var entries []byte
	for _, l := range sampleLayers {
		key := layerKey(sampleChunk, l.Birth)
		value := encodeLayer(key, &l)
		if id, got, err := decodeLayer(key, value); err != nil || id != sampleChunk || !reflect.DeepEqual(got, l) {
			t.Errorf("decoded %v %+v, %v; want %+v", id, got, err, l)
		}
		entries = slices.Concat(entries, key, value)
	}
	golden.Check(t, "chunk-map-entry-v3.hex", entries)
}

func resealLayer(key, v []byte) {
	binary.LittleEndian.PutUint32(v[layerValueSize-4:], crc.Update(crc.Checksum(key), v[:layerValueSize-4]))
}

func TestLayerEntryRefused(t *testing.T) {
	key := layerKey(sampleChunk, sampleLayers[0].Birth)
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
			if !errors.Is(err, errors.KindCorrupt) || !strings.Contains(err.Error(), "damaged") {
				t.Fatalf("with the old checksum: %v", err)
			}
			resealLayer(key, v)
			_, _, err = decodeLayer(key, v)
			if !errors.Is(err, c.kind) {
				t.Fatalf("error %v, want kind %d", err, c.kind)
			}
		})
	}
}

func FuzzLayerEntry(f *testing.F) {
	for _, l := range sampleLayers {
		key := layerKey(sampleChunk, l.Birth)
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
		if err != nil || !reflect.DeepEqual(again, e) || !bytes.Equal(layerKey(id, e.Birth), key) {
			t.Fatalf("%+v became %+v, %v", e, again, err)
		}
	})
}
