package disk

import (
	"encoding/binary"
	"fmt"
	"iter"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/pool/slot"
)

// A copy is a summary of 4,096 entries, and then the slots. A slot is a head and 64 blocks, each at a fixed offset.
// Absent blocks are holes.
//
//	head   0 "dfsH"   4 version   8 segment   16 slot   24 inode   32 piece   40 mask   48 64 sums   304 checksum
//	entry  0 "dE"     2 version   3 state     4 inode   12 piece   20 mask    28 checksum, seeded with segment and slot
const (
	headMagic     = "dfsH"
	entryMagic    = "dE"
	formatVersion = 1

	headSumsAt     = 48
	headChecksumAt = headSumsAt + 4*slot.PieceBlocks
	entryBytes     = 32
	summaryBytes   = slot.PerSegment * entryBytes

	copyNameFormat = "%016x-%d-%d.copy"
)

// ImageBytes is the size of a slot in a copy.
const ImageBytes = slot.Blocks * slot.BlockSize

var le = binary.LittleEndian

func slotOffset(n int) int64 { return summaryBytes + int64(n)*ImageBytes }

func copyName(segment slot.SegmentID, id slot.Stamp) string {
	return fmt.Sprintf(copyNameFormat, uint64(segment), id.Generation, id.Index)
}

func parseCopyName(name string) (segment slot.SegmentID, id slot.Stamp, ok bool) {
	_, err := fmt.Sscanf(name, copyNameFormat, &segment, &id.Generation, &id.Index)
	return segment, id, err == nil && name == copyName(segment, id)
}

// Head describes a stored slot.
type Head struct {
	slot.Info
	Sums [slot.PieceBlocks]uint32 // by block; 0 for an absent block
}

// encode fills one block.
func (h *Head) encode(block []byte) {
	clear(block)
	b := le.AppendUint32(append(block[:0], headMagic...), formatVersion)
	for _, v := range [...]uint64{uint64(h.Segment), uint64(h.Slot), h.Ino, h.Piece, uint64(h.Mask)} {
		b = le.AppendUint64(b, v)
	}
	for _, sum := range h.Sums {
		b = le.AppendUint32(b, sum)
	}
	le.PutUint32(block[headChecksumAt:], crc.Checksum(b))
}

// decodeHead decodes the first block of a slot. A hole is KindNotExist.
func decodeHead(ref slot.Ref, b []byte) (h Head, err error) {
	switch {
	case le.Uint64(b) == 0:
		return h, errors.New(errors.KindNotExist, "the copy lacks slot %v", ref)
	case string(b[:4]) != headMagic || le.Uint32(b[headChecksumAt:]) != crc.Checksum(b[:headChecksumAt]):
		return h, errors.New(errors.KindCorrupt, "the head of slot %v is damaged", ref)
	case le.Uint32(b[4:]) != formatVersion:
		return h, errors.New(errors.KindTooNew, "slot %v has the unknown version %d", ref, le.Uint32(b[4:]))
	case le.Uint64(b[8:]) != uint64(ref.Segment) || le.Uint64(b[16:]) != uint64(ref.Slot):
		return h, errors.New(errors.KindCorrupt, "slot %v has the head of another slot", ref)
	}
	h.Info = decodeInfo(ref, b[24:])
	for i := range h.Sums {
		h.Sums[i] = le.Uint32(b[headSumsAt+4*i:])
	}
	return h, nil
}

func decodeInfo(ref slot.Ref, b []byte) slot.Info {
	owner := slot.Owner{Ino: le.Uint64(b), Piece: le.Uint64(b[8:])}
	return slot.Info{Ref: ref, Owner: owner, Mask: slot.Mask(le.Uint64(b[16:]))}
}

// slotState is what the summary knows about a slot. The values are stored.
type slotState uint8

const (
	stateUnknown slotState = iota
	stateHeld
	statePunched
)

// entry is a slot's entry in the summary.
type entry struct {
	slot.Info
	state slotState
}

func (e entry) appendTo(b []byte) []byte {
	start := len(b)
	b = append(append(b, entryMagic...), formatVersion, byte(e.state))
	b = le.AppendUint64(le.AppendUint64(le.AppendUint64(b, e.Ino), e.Piece), uint64(e.Mask))
	return le.AppendUint32(b, slot.Info{Ref: e.Ref}.Sum(0, b[start:]))
}

// decodeEntry returns stateUnknown for any invalid entry, since the slot's head has the same facts.
func decodeEntry(ref slot.Ref, b []byte) entry {
	unknown := entry{Info: slot.Info{Ref: ref}}
	if string(b[:2]) != entryMagic || b[2] != formatVersion || slotState(b[3]) > statePunched ||
		le.Uint32(b[28:]) != unknown.Sum(0, b[:28]) {
		return unknown
	}
	return entry{decodeInfo(ref, b[4:]), slotState(b[3])}
}

// runs yields each range [from, to) of consecutive members of a set.
func runs(set slot.Set) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		from := -1
		for n := range set.All() {
			if from < 0 {
				from = n
			}
			if !set.Has(n + 1) {
				if !yield(from, n+1) {
					return
				}
				from = -1
			}
		}
	}
}
