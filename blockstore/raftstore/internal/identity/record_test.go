package identity

import (
	"encoding/hex"
	"encoding/json"
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
)

// TestGoldenFiles pins the formats of the identity file and the card.
func TestGoldenFiles(t *testing.T) {
	founders := []Founder{{"a", "10.0.0.1:7470", 0x0123456789abcdef}, {"b", "10.0.0.2:7470", 2}}
	cluster := clusterOf(founders)
	id := &Record{Node: "a", Incarnation: 0x0123456789abcdef, Cluster: hex.EncodeToString(cluster[:]), Founders: founders, Lives: true}
	b, err := encodeRecord(id)
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "node-json-v1.hex", b)
	id.Recovered, id.Founders = &Recovery{Index: 4711, Term: 3, Address: "10.0.0.1:7470", From: id.Cluster}, nil
	if b, err = encodeRecord(id); err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "node-json-v2.hex", b)
	if b, err = json.Marshal(Card{Node: "a", Address: "10.0.0.1:7470", Incarnation: 2, Cluster: id.Cluster}); err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "card-json.hex", b)
}

func FuzzIdentity(f *testing.F) {
	b, err := encodeRecord(&Record{Node: "a", Incarnation: 9, Founders: []Founder{{"a", "a:1", 9}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add([]byte("{}"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if id, err := decodeRecord(b); err == nil && id == nil {
			t.Fatal("neither identity nor error")
		}
	})
}

func TestMalformedIDs(t *testing.T) {
	if new(Incarnation).UnmarshalText([]byte("xyz")) == nil {
		t.Error("an incarnation that is not hex is accepted")
	}
	b, err := encodeRecord(&Record{Node: "a", Cluster: "00"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := decodeRecord(b); !errors.Is(err, errors.KindCorrupt) {
		t.Errorf("a cluster id that is too short: %v", err)
	}
}
