package disk

import (
	"bytes"
	"testing"
	"time"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/pool/slot"
	"dfs/internal/testing/golden"
)

var goldenInfo = slot.Info{Ref: slot.Ref{Segment: 1<<32 | 7, Slot: 9},
	Owner: slot.Owner{Ino: 1234, Piece: 5}, Mask: 0b101}

func encodedHead(h slot.Head) []byte {
	b := make([]byte, slot.BlockSize)
	encodeHead(&h, b)
	return b[:headChecksumAt+4]
}

func TestGolden(t *testing.T) {
	golden.Check(t, "head-v1.hex", encodedHead(slot.Head{Info: goldenInfo, Sums: [64]uint32{0: 0x11223344, 2: 0x55667788}}))
	golden.Check(t, "entry-v1.hex", entry{goldenInfo, stateHeld}.appendTo(nil))
	at := time.Unix(1700000000, 0).UTC()
	for magic, body := range map[string]any{labelMagic: Label{1<<63 + 1, "c", at}, scrubMagic: ScrubPosition{at, 7, at}} {
		b, err := jsonfile.Encode(magic, formatVersion, body)
		if err != nil {
			t.Fatal(err)
		}
		golden.Check(t, magic+"-v1.hex", b)
	}
	if name := copyName(goldenInfo.Segment.Whole(), slot.Stamp{Generation: 1, Index: 42}); name != "0000000100000007-1-42.copy" {
		t.Error(name)
	}
}

// FuzzDecode checks that whatever decodes has one encoding, and belongs to one slot.
func FuzzDecode(f *testing.F) {
	f.Add(encodedHead(slot.Head{Info: goldenInfo}))
	f.Add(entry{goldenInfo, stateHeld}.appendTo(nil))
	f.Add([]byte("0000000100000007-1-42.copy"))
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
