package format

import (
	"bytes"
	"reflect"
	"testing"

	"dfs/backup/archive"
	"dfs/internal/base/errors"
	"dfs/tests/support/golden"
	"dfs/wal"
)

// codec is one kind of object. reencode decodes an object and encodes the result.
type codec struct {
	name     Name
	sample   []byte
	reencode func([]byte) ([]byte, error)
}

func codecOf[T any](t testing.TB, n Name, v T, encode func(T, Name) []byte, decode func(Name, []byte) (T, error),
) codec {
	if got, err := decode(n, encode(v, n)); err != nil || !reflect.DeepEqual(got, v) {
		t.Fatalf("%s: %+v came back as %+v, %v", n, v, got, err)
	}
	return codec{n, encode(v, n), func(b []byte) ([]byte, error) {
		v, err := decode(n, b)
		if err != nil {
			return nil, err
		}
		return encode(v, n), nil
	}}
}

func codecs(t testing.TB) []codec {
	frame := Frame{Pack: 7, Offset: 10, Length: 900, Sum: 0xfeedbeef, Blocks: 9}
	entries := []Entry{
		{wal.Span{VDisk: 2, Block: 1, Count: 3}, frame}, {VDisk: 2, Block: 5, Count: 1000},
		{wal.Span{VDisk: 4, Count: 1}, frame}, {wal.Span{VDisk: 1 << 63, Block: 2, Count: 1}, Frame{8, 10, 50, 1, 1, true}},
	}
	part, _ := EncodePart(5, entries)
	root := &Root{Added: 99, Packs: []Pack{{7, 914, false}, {8, 64, true}}, Parts: []Part{part}, Header: archive.Header{
		Cluster: "c", Name: "s", Snapshot: archive.Point{View: 3, UnixNano: 1e18}, UsedBlocks: 1005, NextInode: 6,
		Recipients: archive.Digest{1}}}
	note := &Note{*root, 11, wal.Addr{VDisk: 1, Block: 2}, entries}
	checks := Checks{{KindPack, true, 0, 8}: {2, true}, {KindRoot, false, 1, 9}: {1, false}}
	incomplete := *note
	incomplete.Skipped = []wal.Span{{VDisk: 4, Block: 8192, Count: 8192}, {VDisk: 5, Count: 1}}
	leaving := *note
	leaving.LeftOut = archive.LeftOut{Inodes: []uint64{3, 5, 700}, Blocks: 900}
	manifest := Manifest{Revision: 3, Coverage: Exhaustive, Removed: []Name{{KindRoot, false, 2, 6}}, Members: []Member{
		{Name: Name{KindRoot, false, 1, 9}, Cluster: "a", Series: "b", Snapshot: root.Header.Snapshot, BesideGap: true},
		{Name: Name{KindRoot, false, 3, 8}, Cluster: "a", Series: "b", Incomplete: true},
		{Name: Name{KindRoot, false, 4, 7}},
	}}
	return []codec{
		codecOf(t, Name{Kind: KindManifest}, manifest, Manifest.Encode, DecodeManifest),
		codecOf(t, Name{KindRoot, false, 1, 9}, root, (*Root).Encode, DecodeRoot),
		codecOf(t, Name{KindNote, false, 2, 9}, note, (*Note).Encode, DecodeNote),
		codecOf(t, Name{KindRoot, false, 1, 9}, &incomplete.Root, (*Root).Encode, DecodeRoot),
		codecOf(t, Name{KindNote, false, 2, 9}, &incomplete, (*Note).Encode, DecodeNote),
		codecOf(t, Name{KindRoot, false, 1, 9}, &leaving.Root, (*Root).Encode, DecodeRoot),
		codecOf(t, Name{KindNote, false, 2, 9}, &leaving, (*Note).Encode, DecodeNote),
		codecOf(t, Name{Kind: KindChecks, ID: 9}, checks, Checks.Encode, DecodeChecks),
		codecOf(t, Name{Kind: KindLock, ID: 9}, Owner{"prune", "host", "space", 42}, Owner.Encode, DecodeOwner),
		codecOf(t, part.Stored().Name, entries, func(entries []Entry, n Name) []byte {
			_, b := EncodePart(n.ID, entries)
			return b
		}, func(_ Name, b []byte) ([]Entry, error) { return DecodePart(part, b) }),
	}
}

func sampleConfig(t testing.TB) []byte {
	b, err := Config{ID: "0123abcd", Recipients: []string{"age1"}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestGolden(t *testing.T) {
	golden.Check(t, "config-v1.hex", sampleConfig(t))
	golden.Check(t, "packs-v1.hex", Seal(Name{Kind: KindPack, ID: 7}, append(Begin(nil), "payload"...)))
	seen := map[Kind]int{}
	for _, c := range codecs(t) {
		kind := c.name.Kind.Dir()
		if c.name.Kind == KindManifest {
			kind = "manifest"
		}
		kind += []string{"", "-incomplete", "-left-out"}[seen[c.name.Kind]]
		seen[c.name.Kind]++
		golden.Check(t, kind+"-v1.hex", c.sample)
	}
}

func TestDamageIsTold(t *testing.T) {
	for _, c := range codecs(t) {
		for i := range c.sample {
			flipped, want := bytes.Clone(c.sample), errors.KindCorrupt
			if flipped[i] ^= 2; i < len(magic) {
				want = errors.KindForeign
			}
			if _, err := c.reencode(flipped); !errors.Is(err, want) || Check(c.name, c.sample[:i]) == nil {
				t.Errorf("%s, byte %d: %v", c.name, i, err)
			}
		}
		if _, err := c.reencode(Seal(c.name, []byte(magic+"\x02\x00"))); !errors.Is(err, errors.KindTooNew) {
			t.Errorf("%s of version 2: %v", c.name, err)
		}
		if c.name.Kind == KindManifest { // has no id
			c.name.Kind = KindChecks
		}
		if c.name.ID++; Check(c.name, c.sample) == nil {
			t.Errorf("%s accepts the content of another object", c.name)
		}
	}
}

// FuzzDecode gives each body a valid checksum, so that it reaches the fields.
func FuzzDecode(f *testing.F) {
	all := codecs(f)
	f.Add(sampleConfig(f))
	for _, c := range all {
		f.Add(c.sample[headLen : len(c.sample)-SumLen])
		f.Add([]byte(c.name.Copy(true).String()))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		_, _ = DecodeConfig(body)
		_, _ = ParseName(string(body))
		for _, c := range all {
			if once, err := c.reencode(Seal(c.name, append(Begin(nil), body...))); err == nil {
				if twice, err := c.reencode(once); !bytes.Equal(once, twice) {
					t.Errorf("%s does not survive encoding: %v", c.name, err)
				}
			}
		}
	})
}
