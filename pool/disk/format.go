package disk

import (
	"encoding/binary"
	"fmt"
	"iter"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// A copy is a summary of 4,096 entries, and then the slots. A slot is a head and the rows of the copy's shard, each at a
// fixed offset. Absent rows are holes. The head of a whole copy has version 1, and that of any other shard version 2.
//
//	head   0 "dfsH"   4 version   8 segment   16 slot   24 inode   32 piece   40 mask   48 64 sums   304 checksum
//	       and in version 2:   308 shard's code   312 32 sums of parity   440 checksum of all before
//	entry  0 "dE"     2 version   3 state     4 inode   12 piece   20 mask    28 checksum, seeded with segment and slot
const (
	headMagic     = "dfsH"
	entryMagic    = "dE"
	formatVersion = 1
	shardVersion  = 2

	comparedVersion = 2

	headSumsAt      = 48
	headChecksumAt  = headSumsAt + 4*slot.PieceBlocks
	shardCodeAt     = headChecksumAt + 4
	paritySumsAt    = shardCodeAt + 4
	shardChecksumAt = paritySumsAt + 4*len(slot.Head{}.ParitySums)
	entryBytes      = 32
	summaryBytes    = slot.PerSegment * entryBytes

	copyNameFormat  = "%016x-%d-%d.copy"
	shardNameFormat = "%016x-%d-%d.k%d.%d.shard"
)

// ImageBytes is the size of a slot in a whole copy.
const ImageBytes = slot.Blocks * slot.BlockSize

var le = binary.LittleEndian

// imageBytes returns the size of a slot in a copy of a shard.
func imageBytes(shard slot.Shard) int64 { return int64(shard.SlotBlocks()) * slot.BlockSize }

func slotOffset(shard slot.Shard, n int) int64 { return summaryBytes + int64(n)*imageBytes(shard) }

func copyName(part slot.Part, id slot.Stamp) string {
	if part.Shard == slot.Whole {
		return fmt.Sprintf(copyNameFormat, uint64(part.Segment), id.Timeline, id.Index)
	}
	return fmt.Sprintf(shardNameFormat, uint64(part.Segment), id.Timeline, id.Index, part.Shard.Width(), part.Shard.Index())
}

func parseCopyName(name string) (part slot.Part, id slot.Stamp, ok bool) {
	var width, index uint8
	_, err := fmt.Sscanf(name, copyNameFormat, &part.Segment, &id.Timeline, &id.Index)
	if err != nil {
		_, err = fmt.Sscanf(name, shardNameFormat, &part.Segment, &id.Timeline, &id.Index, &width, &index)
	}
	part.Shard, ok = slot.ShardFrom(slot.ShardOf(int(width), int(index)).Code())
	return part, id, ok && err == nil && name == copyName(part, id)
}

// encodeHead fills one block.
func encodeHead(h *slot.Head, block []byte) {
	clear(block)
	b := le.AppendUint32(append(block[:0], headMagic...), versionOf(h.Shard))
	for _, v := range [...]uint64{uint64(h.Segment), uint64(h.Slot), h.Ino, h.Piece, uint64(h.Mask)} {
		b = le.AppendUint64(b, v)
	}
	for _, sum := range h.Sums {
		b = le.AppendUint32(b, sum)
	}
	b = le.AppendUint32(b, crc.Checksum(b))
	if h.Shard == slot.Whole {
		return
	}
	b = le.AppendUint32(b, uint32(h.Shard.Code()))
	for _, sum := range h.ParitySums {
		b = le.AppendUint32(b, sum)
	}
	le.PutUint32(block[shardChecksumAt:], crc.Checksum(b))
}

func versionOf(shard slot.Shard) uint32 {
	if shard == slot.Whole {
		return formatVersion
	}
	return shardVersion
}

// decodeHead decodes the first block of a slot. A hole is KindNotExist.
func decodeHead(part slot.Part, n int, b []byte) (h slot.Head, err error) {
	ref, version, isShard := part.Ref(n), le.Uint32(b[4:]), part.Shard != slot.Whole
	isIntact := func(checksumAt int) bool { return le.Uint32(b[checksumAt:]) == crc.Checksum(b[:checksumAt]) }
	switch {
	case le.Uint64(b) == 0:
		return h, errors.New(errors.KindNotExist, "the copy lacks slot %v", ref)
	case string(b[:4]) != headMagic || !isIntact(headChecksumAt):
		return h, errors.New(errors.KindCorrupt, "the head of slot %v is damaged", ref)
	case version != formatVersion && version != shardVersion:
		return h, errors.New(errors.KindTooNew, "slot %v has the unknown version %d", ref, version)
	case le.Uint64(b[8:]) != uint64(ref.Segment) || le.Uint64(b[16:]) != uint64(ref.Slot):
		return h, errors.New(errors.KindCorrupt, "slot %v has the head of another slot", ref)
	case version != versionOf(part.Shard), isShard && uint64(le.Uint32(b[shardCodeAt:])) != part.Shard.Code():
		return h, errors.New(errors.KindCorrupt, "slot %v has the head of another shard", ref)
	case isShard && !isIntact(shardChecksumAt):
		return h, errors.New(errors.KindCorrupt, "the head of slot %v is damaged", ref)
	}
	h.Info, h.Shard = decodeInfo(ref, b[24:]), part.Shard
	for i := range h.Sums {
		h.Sums[i] = le.Uint32(b[headSumsAt+4*i:])
	}
	if isShard {
		for i := range h.ParitySums {
			h.ParitySums[i] = le.Uint32(b[paritySumsAt+4*i:])
		}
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
	stateCompared // held, and its parity was found to fit the data; such an entry has version 2
)

func (s slotState) isHeld() bool { return s == stateHeld || s == stateCompared }

func (s slotState) version() byte {
	if s == stateCompared {
		return comparedVersion
	}
	return formatVersion
}

// entry is a slot's entry in the summary.
type entry struct {
	slot.Info
	state slotState
}

func (e entry) appendTo(b []byte) []byte {
	start := len(b)
	b = append(append(b, entryMagic...), e.state.version(), byte(e.state))
	b = le.AppendUint64(le.AppendUint64(le.AppendUint64(b, e.Ino), e.Piece), uint64(e.Mask))
	return le.AppendUint32(b, slot.Info{Ref: e.Ref}.Sum(0, b[start:]))
}

// decodeEntry returns stateUnknown for any invalid entry, since the slot's head has the same facts.
func decodeEntry(ref slot.Ref, b []byte) entry {
	unknown := entry{Ref: ref}
	state := slotState(b[3])
	if string(b[:2]) != entryMagic || b[2] != state.version() || state > stateCompared ||
		le.Uint32(b[28:]) != unknown.Sum(0, b[:28]) {
		return unknown
	}
	return entry{decodeInfo(ref, b[4:]), state}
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
