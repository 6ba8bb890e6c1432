package poolleader

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"dfs/internal/base/hostfile/fscrypt"
	"dfs/node/poolleader/healing"
	"dfs/tests/support/golden"
	"dfs/tests/support/jsonfuzz"
)

func TestGoldenNarrowing(t *testing.T) {
	sample := healing.Narrowing{Left: 14 * 24 * time.Hour}
	stored, err := narrowingKind.Encode(sample)
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "narrowing-v1.hex", stored)
	if got, err := narrowingKind.Decode(stored); got != sample {
		t.Errorf("read back %+v: %v", got, err)
	}
}

func TestGoldenDiskKey(t *testing.T) {
	sample := diskKey{Disk: 7, Key: bytes.Repeat([]byte{1}, 64)}
	stored, err := keyKind.Encode(sample)
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "disk-key-v1.hex", stored)
	if got, err := keyKind.Decode(stored); !reflect.DeepEqual(got, sample) {
		t.Errorf("read back %+v: %v", got, err)
	}
}

func FuzzDiskKey(f *testing.F) {
	jsonfuzz.Run(f, func(t *testing.T, document []byte) {
		if got, err := keyKind.Decode(document); err == nil && len(got.Key) != len(fscrypt.Key{}) {
			t.Errorf("a key of %d bytes is accepted", len(got.Key))
		}
	}, jsonfuzz.Sample(f, keyKind.Magic, diskKey{Disk: 7, Key: make([]byte, 64)}))
}
