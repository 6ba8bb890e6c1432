package zeroed

import (
	"encoding/binary"
	"reflect"
	"slices"
	"testing"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
	"dfs/wal"
)

func run(from, to uint64) wal.Span { return wal.Span{VDisk: 300, Block: from, Count: to - from} }

func sample() List {
	return List{300: {Size: 1 << 20, Mtime: layout.Time{Sec: -5, Nsec: 7}, Blocks: []wal.Span{run(2, 10), run(64, 128)}}}
}

func TestGolden(t *testing.T) {
	encoded, err := sample().Encode()
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "list-v1.hex", encoded)
	if got, err := decode(encoded); !reflect.DeepEqual(got, sample()) {
		t.Errorf("decoded %v: %v", got, err)
	}
	for i := range encoded {
		flipped := slices.Clone(encoded)
		flipped[i] ^= 2
		for _, damaged := range [][]byte{flipped, encoded[:i]} {
			if _, err := decode(damaged); !fsimage.IsUnreadable(err) {
				t.Errorf("%x: %v", damaged, err)
			}
		}
	}
}

func TestBadContentsWithAGoodChecksum(t *testing.T) {
	for body, want := range map[string]errors.Kind{"\x02": errors.KindTooNew, "\x01\x09\x01\x01\x01\x7f": errors.KindCorrupt} {
		b := []byte(magic + body)
		if _, err := decode(binary.LittleEndian.AppendUint32(b, crc.Checksum(b))); !errors.Is(err, want) {
			t.Errorf("%q: %v", body, err)
		}
	}
}

func TestASecondLossExtendsAnEntry(t *testing.T) {
	list, more := sample(), []wal.Span{run(200, 201), run(9, 20), run(0, 2)}
	for _, blocks := range more {
		if list.Covers(300, []wal.Span{blocks}) {
			t.Errorf("%v counts as listed", blocks)
		}
	}
	list.Add(&layout.Inode{Ino: 300}, more)
	want := sample()[300]
	want.Blocks = []wal.Span{run(0, 20), run(64, 128), run(200, 201)}
	if !reflect.DeepEqual(list[300], want) || !list.Covers(300, more) {
		t.Errorf("got %v", list)
	}
}
