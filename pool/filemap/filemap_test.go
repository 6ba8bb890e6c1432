package filemap

import (
	"bytes"
	"encoding/binary"
	"testing"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
	"dfs/tests/support/golden"
)

var (
	owner  = slot.Owner{Ino: 0x1234, Piece: 3 * PerPage}
	sample = Pointer{Segment: 1<<32 | 7, Slot: 4095, Stored: 40, Mask: slot.Run(2, 40), Zeros: slot.Run(50, 64)}
)

func samplePage() []byte {
	page := make([]byte, slot.BlockSize)
	Set(page, owner, sample)
	Set(page, slot.Owner{Ino: owner.Ino, Piece: owner.Piece + PerPage - 1}, Pointer{Zeros: slot.Full})
	return page
}

func reseal(page []byte) {
	binary.LittleEndian.PutUint32(page[4:], sum(entry(page, owner.Piece), owner))
}

func TestPageGolden(t *testing.T) {
	golden.Check(t, "page.golden", samplePage())
	if got, err := Get(samplePage(), owner); got != sample {
		t.Errorf("decoded %+v: %v", got, err)
	}
}

func TestBadPointersAreRefused(t *testing.T) {
	refused := func(page []byte, o slot.Owner, kind errors.Kind) {
		t.Helper()
		if _, err := Get(page, o); !errors.Is(err, kind) {
			t.Errorf("%x of %v: %v", page[:PointerBytes], o, err)
		}
	}
	for bit := range 8 * PointerBytes {
		page := samplePage()
		page[bit/8] ^= 1 << (bit % 8)
		refused(page, owner, errors.KindCorrupt)
	}
	page := samplePage()
	refused(page, slot.Owner{Ino: owner.Ino + 1, Piece: owner.Piece}, errors.KindCorrupt)
	refused(page, slot.Owner{Ino: owner.Ino}, errors.KindCorrupt)
	page[0]++
	reseal(page)
	refused(page, owner, errors.KindTooNew)
}

func FuzzPointer(f *testing.F) {
	f.Add(samplePage()[:PointerBytes])
	f.Add(samplePage()[slot.BlockSize-PointerBytes:])
	f.Fuzz(func(t *testing.T, b []byte) {
		page, again := make([]byte, slot.BlockSize), make([]byte, slot.BlockSize)
		copy(page[:PointerBytes], b)
		reseal(page)
		if p, err := Get(page, owner); err == nil {
			if Set(again, owner, p); !bytes.Equal(page, again) {
				t.Fatalf("%+v has two encodings", p)
			}
		}
	})
}
