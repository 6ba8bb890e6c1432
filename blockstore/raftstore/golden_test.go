package raftstore

import (
	"strings"
	"testing"

	"dfs/internal/errors"
	"dfs/internal/testing/golden"
)

// TestGoldenFiles pins the manifest and the note of a copy.
func TestGoldenFiles(t *testing.T) {
	m := manifest{Applied: 4711, Sources: []string{"10.0.0.1:7470", "10.0.0.2:7470"}, State: []byte("the state machine")}
	golden.Check(t, "manifest-v1.hex", m.encode())
	b, err := encodeCopyMark(&copyMark{Copying: true, Floor: 12})
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "catchup-json-v2.hex", b)
}

// TestCopyMarkRead: the note of this version and of the first are read, everything else is refused by name.
func TestCopyMarkRead(t *testing.T) {
	now, err := encodeCopyMark(&copyMark{Copying: true, Floor: 12})
	if err != nil {
		t.Fatal(err)
	}
	const first = `{"version":1,"copying":true,"floor":12}`
	golden.Check(t, "catchup-json-v1.hex", []byte(first)) // what the first version wrote
	for _, b := range []string{string(now), first} {
		if m, err := decodeCopyMark([]byte(b)); err != nil || *m != (copyMark{Copying: true, Floor: 12}) {
			t.Errorf("%s: %+v, %v", b, m, err)
		}
	}
	for b, kind := range map[string]errors.Kind{
		strings.Replace(string(now), `"version": 2`, `"version": 99`, 1): errors.KindTooNew,
		strings.Replace(string(now), `12`, `13`, 1):                      errors.KindCorrupt,
		strings.Replace(string(now), "dfs-catchup", "dfs-other", 1):      errors.KindForeign,
		first[:20]:                errors.KindCorrupt,
		`{"version":2,"floor":1}`: errors.KindForeign,
	} {
		if _, err := decodeCopyMark([]byte(b)); !errors.Is(err, kind) {
			t.Errorf("%s: %v, want %v", b, err, kind)
		}
	}
}
