package disk

import (
	"bytes"
	"testing"
	"time"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/pool/slot"
	"dfs/tests/support/golden"
)

var goldenInfo = slot.Info{Segment: 1<<32 | 7, Slot: 9,
	Ino: 1234, Piece: 5, Mask: 0b101}

func encodedHead(h slot.Head) []byte {
	b := make([]byte, slot.BlockSize)
	encodeHead(&h, b)
	if h.Shard != slot.Whole {
		return b[:shardChecksumAt+4]
	}
	return b[:headChecksumAt+4]
}

func TestGolden(t *testing.T) {
	golden.Check(t, "head-v1.hex", encodedHead(slot.Head{Info: goldenInfo, Sums: [64]uint32{0: 0x11223344, 2: 0x55667788}}))
	golden.Check(t, "entry-v1.hex", entry{goldenInfo, stateHeld}.appendTo(nil))
	golden.Check(t, "entry-v2.hex", entry{goldenInfo, stateCompared}.appendTo(nil))
	at := time.Unix(1700000000, 0).UTC()
	checkJSON := func(magic, variant string, body any) {
		b, err := jsonfile.Encode(magic, formatVersion, body)
		if err != nil {
			t.Fatal(err)
		}
		golden.Check(t, magic+variant+"-v1.hex", b)
	}
	checkJSON(labelMagic, "", Label{1<<63 + 1, "c", at})
	checkJSON(scrubMagic, "", scrubFile{Started: at, Next: 7, Finished: at})
	checkJSON(scrubMagic, "-cloned", scrubFile{ScrubPosition{Started: at, Next: 7, Cloned: true},
		fingerprint{LabelBirth: "12-1700000000.000000005", Serial: "WD-1"}})
	if name := copyName(goldenInfo.Segment.Whole(), slot.Stamp{Timeline: 1, Index: 42}); name != "0000000100000007-1-42.copy" {
		t.Error(name)
	}
}

// FuzzDecode checks that whatever decodes has one encoding, and belongs to one slot.
func FuzzDecode(f *testing.F) {
	f.Add(encodedHead(slot.Head{Info: goldenInfo}))
	f.Add(entry{goldenInfo, stateHeld}.appendTo(nil))
	f.Add([]byte("0000000100000007-1-42.copy"))
	f.Add([]byte("0000000100000007-1-42.k3.4.shard"))
	f.Fuzz(func(t *testing.T, input []byte) {
		b, other := make([]byte, slot.BlockSize), slot.Ref{Segment: goldenInfo.Segment}
		copy(b, input)
		if h, err := decodeHead(goldenInfo.Segment.Whole(), goldenInfo.Slot, b); err == nil {
			if _, err := decodeHead(other.Segment.Whole(), other.Slot, b); err == nil || !bytes.HasPrefix(b, encodedHead(h)) {
				t.Errorf("head %v", h)
			}
		}
		if e := decodeEntry(goldenInfo.Ref, b); e.state != stateUnknown {
			if decodeEntry(other, b).state != stateUnknown || !bytes.HasPrefix(b, e.appendTo(nil)) {
				t.Errorf("entry %v", e)
			}
		}
		if part, id, ok := parseCopyName(string(input)); ok && copyName(part, id) != string(input) {
			t.Errorf("name %q", input)
		}
	})
}

var goldenShardHead = slot.Head{Info: goldenInfo, Sums: [64]uint32{0: 0x11223344, 2: 0x55667788},
	Shard: slot.ShardOf(2, 3), ParitySums: [32]uint32{0x99aabbcc, 0xddeeff00}}

func TestGoldenShard(t *testing.T) {
	golden.Check(t, "head-v2.hex", encodedHead(goldenShardHead))
	if name := copyName(goldenShardHead.Part(), slot.Stamp{Timeline: 1, Index: 42}); name != "0000000100000007-1-42.k2.3.shard" {
		t.Error(name)
	}
}

func TestEachShardHasOneName(t *testing.T) {
	id := slot.Stamp{Timeline: 1, Index: 42}
	for shard := range slot.Shards() {
		want := slot.Part{Segment: 7, Shard: shard}
		if part, got, ok := parseCopyName(copyName(want, id)); !ok || part != want || got != id {
			t.Errorf("%s is %v with the id %v", copyName(want, id), part, got)
		}
	}
	for _, end := range []string{"k0.0.shard", "k1.0.shard", "k1.1.shard", "k2.4.shard", "k2.8.shard", "k5.0.shard",
		"k258.0.shard", "k02.0.shard", "k2.0.copy", "k2.0.shard.tmp", "shard"} {
		if part, _, ok := parseCopyName("0000000000000007-1-42." + end); ok {
			t.Errorf("%s is %v", end, part)
		}
	}
}

func TestAHeadPassesOnlyIntactAndInItsShard(t *testing.T) {
	b := make([]byte, slot.BlockSize)
	for _, written := range []slot.Head{{Info: goldenInfo}, goldenShardHead} {
		encodeHead(&written, b)
		for shard := range slot.Shards() {
			h, err := decodeHead(slot.Part{Segment: written.Segment, Shard: shard}, written.Slot, b)
			if shard == written.Shard && h != written || shard != written.Shard && !errors.Is(err, errors.KindCorrupt) {
				t.Errorf("the head of shard %v, in shard %v: %v", written.Shard, shard, err)
			}
		}
		for i := range encodedHead(written) {
			b[i]++
			if _, err := decodeHead(written.Part(), written.Slot, b); !errors.Is(err, errors.KindCorrupt) {
				t.Errorf("byte %d in the head of shard %v: %v", i, written.Shard, err)
			}
			b[i]--
		}
	}
}

// FuzzShardHead repairs the checksums, so that the fuzzer gets past them.
func FuzzShardHead(f *testing.F) {
	f.Add(encodedHead(goldenShardHead))
	f.Fuzz(func(t *testing.T, input []byte) {
		b, fitting := make([]byte, slot.BlockSize), 0
		copy(b, input)
		for _, at := range []int{headChecksumAt, shardChecksumAt} {
			le.PutUint32(b[at:], crc.Checksum(b[:at]))
		}
		for shard := range slot.Shards() {
			h, err := decodeHead(slot.Part{Segment: goldenInfo.Segment, Shard: shard}, goldenInfo.Slot, b)
			if err != nil {
				continue
			}
			fitting++
			if fitting > 1 || !bytes.HasPrefix(b, encodedHead(h)) {
				t.Errorf("head %v", h)
			}
		}
	})
}
