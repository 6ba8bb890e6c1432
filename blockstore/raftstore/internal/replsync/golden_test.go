package replsync

import (
	"strings"
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

// TestGoldenFiles pins the manifest and catchup.json.
func TestGoldenFiles(t *testing.T) {
	m := Manifest{Applied: 4711, Sources: []string{"10.0.0.1:7470", "10.0.0.2:7470"}, State: []byte("the state machine")}
	golden.Check(t, "manifest-v1.hex", m.Encode())
	b, err := EncodeMark(&Mark{Copying: true, Floor: 12})
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "catchup-json-v2.hex", b)
}

// TestCopyMarkRead: both versions of the mark are read, and anything else is refused with its kind.
func TestCopyMarkRead(t *testing.T) {
	now, err := EncodeMark(&Mark{Copying: true, Floor: 12})
	if err != nil {
		t.Fatal(err)
	}
	const first = `{"version":1,"copying":true,"floor":12}`
	golden.Check(t, "catchup-json-v1.hex", []byte(first)) // what the first version wrote
	for _, b := range []string{string(now), first} {
		if m, err := decodeMark([]byte(b)); err != nil || *m != (Mark{Copying: true, Floor: 12}) {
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
		if _, err := decodeMark([]byte(b)); !errors.Is(err, kind) {
			t.Errorf("%s: %v, want %v", b, err, kind)
		}
	}
}
