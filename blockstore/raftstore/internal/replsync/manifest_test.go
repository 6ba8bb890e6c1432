package replsync

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

func FuzzManifest(f *testing.F) {
	f.Add((&Manifest{Applied: 7, Sources: []string{"a:1", "b:2"}, State: []byte("state")}).Encode())
	f.Add((&Manifest{}).Encode())
	f.Add([]byte("dfsM"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeManifest(b)
		if err == nil && len(b) > 8 && b[4] == manifestVersion && !bytes.Equal(m.Encode(), b) {
			t.Fatalf("%x does not come back", b)
		}
	})
}

func TestManifestErrors(t *testing.T) {
	good := (&Manifest{Applied: 7, Sources: []string{"a:1"}, State: []byte("state")}).Encode()
	for _, tc := range []struct {
		at   int
		kind errors.Kind
	}{{0, errors.KindForeign}, {5, errors.KindTooNew}, {9, errors.KindCorrupt}, {14, errors.KindCorrupt}, {len(good) - 1, errors.KindCorrupt}} {
		b := bytes.Clone(good)
		b[tc.at] ^= 0x10
		if _, err := decodeManifest(b); !errors.Is(err, tc.kind) {
			t.Errorf("byte %d: %v", tc.at, err)
		}
	}
}

// TestMalformedManifests: manifests that make no sense although their checksums match.
func TestMalformedManifests(t *testing.T) {
	le := binary.LittleEndian
	good := (&Manifest{Applied: 3, State: []byte("s"), Sources: []string{"a:1"}}).Encode()
	tooMany := bytes.Clone(good)
	le.PutUint32(tooMany[manifestHead+8:], SourcesMax+1)
	for what, tc := range map[string]struct {
		b    []byte
		says string
	}{
		"too many sources":    {tooMany, "sources"},
		"an end in the head":  {good[:manifestHead+4], "too early"},
		"an end in a source":  {good[:manifestHead+14], "too early"},
		"an end in the state": {good[:len(good)-1], "too early"},
	} {
		b := bytes.Clone(tc.b)
		le.PutUint32(b[8:], crc.Checksum(b[manifestHead:]))
		if _, err := decodeManifest(b); !errors.Is(err, errors.KindCorrupt) || !strings.Contains(err.Error(), tc.says) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
