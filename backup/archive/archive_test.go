package archive

import (
	"bytes"
	stderrors "errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/tests/support/golden"
	"dfs/wal"
)

var must = expect.NoError

var sampleHeader = Header{Cluster: "0123456789abcdef", Name: "monday", Snapshot: Point{900, 1.7e18 + 1},
	Base: Point{400, 1.6e18}, UsedBlocks: 77, NextInode: 4112}

func sampleFrames() [][]Extent {
	return [][]Extent{
		{
			{Kind: Data, VDisk: 16, Block: 3, Count: 2, Data: bytes.Repeat([]byte("dfs!"), 2048)},
			{Kind: Zero, VDisk: 16, Block: 5, Count: 1000},
		},
		{{Kind: Trim, VDisk: 1 << 63, Block: 17, Count: ExtentBlocksMax}},
	}
}

func encode(t testing.TB, recipients Recipients, frames [][]Extent) []byte {
	t.Helper()
	var out bytes.Buffer
	h := sampleHeader
	h.Recipients = recipients.Digest()
	w, err := NewWriter(&out, h)
	must(t, err)
	encoder, err := NewEncoder(recipients)
	must(t, err)
	for _, extents := range frames {
		f, err := encoder.Encode(extents, nil)
		must(t, err)
		must(t, w.Append(f))
	}
	must(t, w.Finish())
	return out.Bytes()
}

func decode(b []byte, d *Decoder) (frames [][]Extent, err error) {
	r, err := NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	for {
		f, err := r.Next()
		if stderrors.Is(err, io.EOF) {
			return frames, nil
		} else if err != nil {
			return nil, err
		}
		extents, err := d.Decode(r.Header, f)
		if err != nil {
			return nil, err
		}
		frames = append(frames, extents)
	}
}

func decoderOf(t testing.TB, keyFiles ...string) *Decoder {
	t.Helper()
	ids, err := ReadIdentities(keyFiles)
	must(t, err)
	d, err := NewDecoder(ids)
	must(t, err)
	return d
}

func newKey(t *testing.T) (path, recipient string) {
	t.Helper()
	text, recipient, err := GenerateKey()
	must(t, err)
	path = filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(path, text, 0o600))
	return path, recipient
}

func TestGolden(t *testing.T) {
	golden.Check(t, "content-v1.hex", appendContent(nil, sampleFrames()[0]))
	golden.Check(t, "archive-v1.hex", encode(t, Recipients{}, sampleFrames()))
}

// The stored archives must stay readable, whatever later versions of zstd and age write.
func TestGoldenArchivesOpen(t *testing.T) {
	if os.Getenv("DFS_GOLDEN") == "write" {
		if _, err := os.Stat("testdata/v1.key"); err != nil {
			key, recipient, err := GenerateKey()
			must(t, err)
			recipients, err := ParseRecipients([]string{recipient})
			must(t, err)
			must(t, os.WriteFile("testdata/v1.key", key, 0o644))
			must(t, os.WriteFile("testdata/v1-plain.dfsb", encode(t, Recipients{}, sampleFrames()), 0o644))
			must(t, os.WriteFile("testdata/v1-encrypted.dfsb", encode(t, recipients, sampleFrames()), 0o644))
		}
	}
	for _, name := range []string{"v1-plain.dfsb", "v1-encrypted.dfsb"} {
		b, err := os.ReadFile(filepath.Join("testdata", name))
		must(t, err)
		frames, err := decode(b, decoderOf(t, "testdata/v1.key"))
		must(t, err)
		f, err := OpenFile(bytes.NewReader(b), int64(len(b)))
		must(t, err)
		f.Header.Recipients = Digest{}
		if f.Header != sampleHeader || !reflect.DeepEqual(frames, sampleFrames()) {
			t.Errorf("%s has other content, with header %+v", name, f.Header)
		}
	}
}

func TestEveryDamagedByteAndEveryTruncationIsFound(t *testing.T) {
	good, d := encode(t, Recipients{}, sampleFrames()), decoderOf(t)
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 0x10
		want := errors.KindCorrupt
		if i < 8 {
			want = errors.KindForeign
		} else if i < 10 {
			want = errors.KindTooNew
		}
		if _, err := decode(bad, d); !errors.Is(err, want) {
			t.Errorf("byte %d flipped: %v", i, err)
		}
		if _, err := decode(good[:i], d); i > 0 && !errors.Is(err, errors.KindCorrupt) {
			t.Errorf("stream cut to %d bytes: %v", i, err)
		}
		if _, err := OpenFile(bytes.NewReader(good), int64(i)); !errors.Is(err, errors.KindCorrupt) {
			t.Errorf("file cut to %d bytes: %v", i, err)
		}
	}
}

func TestFramesOfAnotherArchiveAreRefused(t *testing.T) {
	good, other := encode(t, Recipients{}, sampleFrames()), sampleHeader
	other.Snapshot.View++
	header, err := other.encode()
	must(t, err)
	if _, err := decode(append(header, good[len(header):]...), decoderOf(t)); !errors.Is(err, errors.KindCorrupt) {
		t.Fatal(err)
	}
}

func TestKeys(t *testing.T) {
	first, firstRecipient := newKey(t)
	second, secondRecipient := newKey(t)
	wrong, _ := newKey(t)
	recipients, err := ParseRecipients([]string{firstRecipient, secondRecipient})
	must(t, err)
	b := encode(t, recipients, sampleFrames())
	for _, key := range []string{first, second} {
		if frames, err := decode(b, decoderOf(t, wrong, key)); err != nil || !reflect.DeepEqual(frames, sampleFrames()) {
			t.Errorf("with a right key: %v", err)
		}
	}
	for _, keys := range [][]string{nil, {wrong}} {
		if _, err := decode(b, decoderOf(t, keys...)); !errors.Is(err, errors.KindAccess) {
			t.Errorf("with keys %v: %v", keys, err)
		}
	}
	const secret = "AGE-SECRET-KEY-1SECRET"
	_, err = ParseRecipients([]string{secret})
	if !errors.Is(err, errors.KindInvalid) || bytes.Contains([]byte(err.Error()), []byte(secret)) {
		t.Errorf("a private key as a recipient: %v", err)
	}
}

func TestFindWithMoreFramesThanIndexEntries(t *testing.T) {
	const n = 2*indexEntriesMax + 5
	frames := make([][]Extent, n)
	for i := range frames {
		frames[i] = []Extent{{Kind: Zero, VDisk: 20, Block: 10 + 4*uint64(i), Count: 2}}
	}
	b := encode(t, Recipients{}, frames)
	f, err := OpenFile(bytes.NewReader(b), int64(len(b)))
	must(t, err)
	if len(f.entries) > indexEntriesMax {
		t.Fatalf("the index has %d entries", len(f.entries))
	}
	for block := uint64(8); block < 8+4*n; block++ {
		place, err := f.Find(wal.Addr{VDisk: 20, Block: block})
		if want := block/4*4 + 2; err != nil || place.First.Block != want {
			t.Fatalf("block %d: frame at %v, want %d: %v", block, place.First, want, err)
		}
	}
	if _, err := f.Find(wal.Addr{VDisk: 21}); !stderrors.Is(err, ErrPastEnd) {
		t.Fatal(err)
	}
}

// fixChecksums lets a mutated archive past its checksums, so that the fuzzer reaches the checks behind them.
func fixChecksums(b []byte) {
	if len(b) < headerLenMin || int(le.Uint16(b[10:])) > len(b) || le.Uint16(b[10:]) < headerLenMin {
		return
	}
	offset := int(le.Uint16(b[10:]))
	le.PutUint32(b[offset-4:], crc.Checksum(b[:offset-4]))
	fr := framingOf(b[:offset])
	for offset+headLen <= len(b) {
		end := min(offset+headLen+int(le.Uint32(b[offset+4:])), len(b))
		le.PutUint32(b[offset+40:], crc.Checksum(b[offset+headLen:end]))
		le.PutUint32(b[offset+44:], fr.sum(int64(offset), b[offset:]))
		offset = end
	}
}

func FuzzArchive(f *testing.F) {
	f.Add(encode(f, Recipients{}, sampleFrames()))
	encrypted, err := os.ReadFile("testdata/v1-encrypted.dfsb")
	must(f, err)
	f.Add(encrypted)
	d := decoderOf(f, "testdata/v1.key")
	f.Fuzz(func(t *testing.T, b []byte) {
		b = bytes.Clone(b)
		fixChecksums(b)
		frames, streamErr := decode(b, d)
		file, err := OpenFile(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return
		}
		if place, err := file.Find(wal.Addr{VDisk: 17}); err == nil {
			_, _ = file.Read(place) // must not panic
		}
		for _, extents := range frames {
			if place, err := file.Find(extents[0].First()); streamErr == nil && (err != nil || place.First != extents[0].First()) {
				t.Fatalf("the index does not lead to %v: %v", extents[0].First(), err)
			}
		}
	})
}

func FuzzContent(f *testing.F) {
	f.Add(appendContent(nil, sampleFrames()[0]))
	f.Add(appendContent(nil, append(sampleFrames()[0][1:], sampleFrames()[1]...)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if extents, err := decodeContent(b); err == nil && !bytes.Equal(appendContent(nil, extents), b) {
			t.Fatal("accepted content encodes differently")
		}
	})
}
