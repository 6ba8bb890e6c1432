package slot

import (
	"cmp"
	"fmt"
	"iter"
)

// The limits of a layout with more than one data shard.
const (
	WidthMax  = 4 // data shards
	ParityMax = 2
	ShardsMax = WidthMax + ParityMax
	rowsMax   = PieceBlocks / 2
)

// Shard names the part of each slot that one file holds. A layout of width k has k data shards, and then its parity
// shards. Block b of a slot lies in shard b mod k, in row b div k. Each parity shard has one block for each row.
//
//	k = 3     shard 0   1   2   3 (parity)
//	row 0           0   1   2   p
//	row 1           3   4   5   p
//	row 21         63           p
//
// A shard's bytes depend only on k and its index. With k = 1 all shards are equal, and the zero Shard names them all.
type Shard struct{ k, index uint8 }

// Whole is the shard that has all blocks.
var Whole Shard

// ShardOf returns a shard of a layout.
func ShardOf(width, index int) Shard {
	if width == 1 {
		return Whole
	}
	return Shard{uint8(width), uint8(index)}
}

// Shards yields every valid shard, in order.
func Shards() iter.Seq[Shard] {
	return func(yield func(Shard) bool) {
		for code := range uint64(ShardCodeMax + 1) {
			if s, valid := ShardFrom(code); valid && !yield(s) {
				return
			}
		}
	}
}

// ShardCodeMax is the greatest Code.
const ShardCodeMax = WidthMax<<3 | (ShardsMax - 1)

// Code returns the stored and sent form: 0 for Whole, and otherwise 8·k + index.
func (s Shard) Code() uint64 { return uint64(s.k)<<3 | uint64(s.index) }

// ShardFrom reverses Code.
func ShardFrom(code uint64) (_ Shard, valid bool) {
	k, index := code>>3, code&7
	if k < 2 || k > WidthMax || index >= k+ParityMax {
		return Whole, code == 0
	}
	return Shard{uint8(k), uint8(index)}, true
}

// Width returns the number of data shards in the layout.
func (s Shard) Width() int { return max(1, int(s.k)) }

// Index returns the shard's position in the layout.
func (s Shard) Index() int { return int(s.index) }

// IsParity reports whether the shard holds parity.
func (s Shard) IsParity() bool { return s.Index() >= s.Width() }

// Compare orders shards by width, and then by index.
func (s Shard) Compare(other Shard) int { return cmp.Compare(s.Code(), other.Code()) }

// Block returns the block in a row of a data shard.
func (s Shard) Block(row int) int { return row*s.Width() + s.Index() }

// Rows returns the rows of this shard that depend on any of the given blocks.
func (s Shard) Rows(blocks Mask) (rows Mask) {
	if s == Whole {
		return blocks
	}
	if blocks == Full {
		return Run(0, s.SlotBlocks()-1)
	}
	for _, block := range blocks.All() {
		if s.IsParity() || block%s.Width() == s.Index() {
			rows |= 1 << (block / s.Width())
		}
	}
	return rows
}

// Blocks returns the blocks on which the given rows of this shard depend.
func (s Shard) Blocks(rows Mask) (blocks Mask) {
	for _, row := range rows.All() {
		if s.IsParity() {
			blocks |= Run(row*s.Width(), (row+1)*s.Width())
		} else {
			blocks |= 1 << s.Block(row)
		}
	}
	return blocks
}

// SlotBlocks returns the size of a full slot in this shard, with its head.
func (s Shard) SlotBlocks() int {
	if s.IsParity() {
		return SlotBlocks(s.Width())
	}
	return 1 + (PieceBlocks-s.Index()+s.Width()-1)/s.Width()
}

// SlotBlocks returns the size of a full slot in the largest shards of a layout, with its head.
func SlotBlocks(width int) int { return 1 + (PieceBlocks+width-1)/width }

// Part is one shard of a segment. A disk has at most one file for each part.
type Part struct {
	Segment SegmentID
	Shard   Shard
}

// Whole returns the part that has all of the segment's blocks.
func (s SegmentID) Whole() Part { return Part{Segment: s} }

// Ref returns the name of one of the segment's slots.
func (p Part) Ref(slot int) Ref { return Ref{Segment: p.Segment, Slot: slot} }

// Compare orders parts by segment, and then by shard.
func (p Part) Compare(other Part) int {
	return cmp.Or(cmp.Compare(p.Segment, other.Segment), p.Shard.Compare(other.Shard))
}

// String returns the form in file names and logs.
func (p Part) String() string {
	if p.Shard == Whole {
		return p.Segment.String()
	}
	return fmt.Sprintf("%v.k%d.%d", p.Segment, p.Shard.Width(), p.Shard.Index())
}
