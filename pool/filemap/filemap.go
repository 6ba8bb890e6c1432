// Package filemap is the format of a file's map, which points from pieces to slots.
//
// Page p of the map is block Base+p of the file's own vdisk. So locks, snapshots and catch-up cover it. A block of the
// file is in the store, or in one of its pointer's masks, or is a hole; never two of these.
//
// A page has PerPage pointers, little-endian. An unused pointer is all zeros, and a page without pointers is absent.
//
//	0  kind u8    1  blocks stored u8    2  slot u16    4  CRC32C of inode, piece and the other 28 bytes
//	8  segment u64    16  mask u64    24  mask of zeros u64
//
// # Reading
//
// Get decodes one pointer. To walk a map, Pages finds the pages in a bitmap of the store's blocks, and PageAddr.Entries
// decodes each. None of them reads the store or hides damage: the caller batches its reads, and decides what an
// unreadable page or pointer means.
package filemap

import (
	"encoding/binary"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// The place and size of the map.
const (
	Base         = 1 << 49
	PagesMax     = 1 << 48 / PageBlocks
	PerPage      = slot.BlockSize / PointerBytes
	PageBlocks   = PerPage * slot.PieceBlocks // the blocks of the file that one page covers
	PointerBytes = 32

	kindSlot = 1 // a slot of a replicated segment, or only zeros
)

// FileBytesMin is the size from which a file moves to the pool.
const FileBytesMin = 64 << 10

// Pointer says which blocks of a piece are in the pool. Ref and Stored are zero exactly if Mask is.
type Pointer struct {
	slot.Ref
	Stored int       // blocks in the slot
	Mask   slot.Mask // those of them that are still current
	Zeros  slot.Mask // blocks that are allocated and read as zeros
}

// Present returns the blocks that are neither in the store nor holes.
func (p Pointer) Present() slot.Mask { return p.Mask | p.Zeros }

// Without returns the pointer after the given blocks have left the pool.
func (p Pointer) Without(blocks slot.Mask) Pointer {
	p.Mask, p.Zeros = p.Mask&^blocks, p.Zeros&^blocks
	if p.Mask == 0 {
		return Pointer{Zeros: p.Zeros}
	}
	return p
}

// Replace adds the events that the record needs when next replaces p. It returns the change of Inode.Pooled.
func (p Pointer) Replace(next Pointer, events *table.Events) int {
	return p.replace(next, events, (*table.Events).Adopt)
}

// Revive is Replace for a pointer that a snapshot has. Its slot is dropped, unless p points to it too.
func (p Pointer) Revive(old Pointer, events *table.Events) int {
	return p.replace(old, events, (*table.Events).Revive)
}

func (p Pointer) replace(next Pointer, events *table.Events, makeLive func(*table.Events, slot.Ref, int)) int {
	if p.Ref != next.Ref {
		if next.Mask != 0 {
			makeLive(events, next.Ref, next.Stored)
		}
		if p.Mask != 0 {
			events.Drop(p.Ref, p.Stored)
		}
	}
	events.AddZeros(int64(next.Zeros.Count() - p.Zeros.Count()))
	return next.Present().Count() - p.Present().Count()
}

// Block returns the block of the file's vdisk that holds a piece's pointer.
func Block(piece uint64) uint64 { return Base + piece/PerPage }

// IsPage reports whether a block of a file's vdisk belongs to the map.
func IsPage(block uint64) bool { return block >= Base && block < Base+PagesMax }

func entry(page []byte, piece uint64) *[PointerBytes]byte {
	return (*[PointerBytes]byte)(page[piece%PerPage*PointerBytes:])
}

// Get decodes a piece's pointer from its page. It fails with KindTooNew or KindCorrupt.
func Get(page []byte, o slot.Owner) (Pointer, error) {
	b, le := entry(page, o.Piece), binary.LittleEndian
	if *b == [PointerBytes]byte{} {
		return Pointer{}, nil
	}
	p := Pointer{Segment: slot.SegmentID(le.Uint64(b[8:])), Slot: int(le.Uint16(b[2:])), Stored: int(b[1]),
		Mask: slot.Mask(le.Uint64(b[16:])), Zeros: slot.Mask(le.Uint64(b[24:]))}
	intact := le.Uint32(b[4:]) == sum(b, o)
	if intact && b[0] > kindSlot {
		return Pointer{}, errors.New(errors.KindTooNew, "inode %d has a pointer of kind %d: upgrade this binary", o.Ino, b[0])
	}
	if !intact || b[0] == 0 || !p.valid() {
		return Pointer{}, errors.New(errors.KindCorrupt, "inode %d: the pointer of piece %d is damaged; run dfs fsck", o.Ino, o.Piece)
	}
	return p, nil
}

func (p Pointer) valid() bool {
	if p.Mask == 0 {
		return p.Zeros != 0 && p == Pointer{Zeros: p.Zeros}
	}
	return p.Segment != 0 && p.Slot < slot.PerSegment && p.Mask&p.Zeros == 0 &&
		p.Mask.Count() <= p.Stored && p.Stored <= slot.PieceBlocks
}

// Set encodes a piece's pointer into its page.
func Set(page []byte, o slot.Owner, p Pointer) {
	b, le := entry(page, o.Piece), binary.LittleEndian
	if clear(b[:]); p.Present() == 0 {
		return
	}
	b[0], b[1] = kindSlot, byte(p.Stored)
	le.PutUint16(b[2:], uint16(p.Slot))
	le.PutUint64(b[8:], uint64(p.Segment))
	le.PutUint64(b[16:], uint64(p.Mask))
	le.PutUint64(b[24:], uint64(p.Zeros))
	le.PutUint32(b[4:], sum(b, o))
}

func sum(b *[PointerBytes]byte, o slot.Owner) uint32 {
	seed := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(make([]byte, 0, 44), o.Ino), o.Piece)
	return crc.Checksum(append(append(seed, b[:4]...), b[8:]...))
}
