package layout

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"dfs/wal"
)

// diffGap is the longest run of equal bytes, in bytes, that is carried inside
// one range rather than split into two: what a range costs in a record.
const diffGap = 24

// DiffRanges returns the ranges that make old into new (both BlockSize long):
// the bytes that differ, small gaps between them included. A nil old is an absent
// block: its bytes count as zeros and at least one range is returned, so that
// the block becomes present. The ranges' Data alias new.
func DiffRanges(a wal.Addr, old, new []byte) []wal.Range {
	absent := old == nil
	if absent {
		old = zeroBlock[:]
	}
	old, new = old[:BlockSize], new[:BlockSize]
	var out []wal.Range
	for start := nextDiff(old, new, 0); start < BlockSize; {
		end := endOfDiff(old, new, start)
		next := nextDiff(old, new, end)
		for next < BlockSize && next-end <= diffGap {
			end = endOfDiff(old, new, next)
			next = nextDiff(old, new, end)
		}
		if out == nil {
			out = make([]wal.Range, 0, 4)
		}
		out = append(out, wal.Range{Addr: a, Off: uint32(start), Data: new[start:end:end]})
		start = next
	}
	if out == nil && absent {
		return []wal.Range{{Addr: a, Data: new[:1:1]}}
	}
	return out
}

// diffStride is the number of bytes that nextDiff compares at a time with vector instructions.
const diffStride = 256

// differing has a nonzero byte wherever the eight bytes from i on differ.
func differing(old, new []byte, i int) uint64 {
	return binary.LittleEndian.Uint64(old[i:]) ^ binary.LittleEndian.Uint64(new[i:])
}

// nextDiff returns the offset of the first differing byte in the words that start at or after from, or BlockSize.
func nextDiff(old, new []byte, from int) int {
	for i := (from + 7) &^ 7; i < BlockSize; {
		if i%diffStride == 0 && bytes.Equal(old[i:i+diffStride], new[i:i+diffStride]) {
			i += diffStride
		} else if x := differing(old, new, i); x == 0 {
			i += 8
		} else {
			return i + bits.TrailingZeros64(x)/8
		}
	}
	return BlockSize
}

// endOfDiff returns the offset behind the last differing byte in the run of differing words that contains start.
func endOfDiff(old, new []byte, start int) int {
	i := start &^ 7
	for i+8 < BlockSize && differing(old, new, i+8) != 0 {
		i += 8
	}
	return i + 8 - bits.LeadingZeros64(differing(old, new, i))/8
}

// zeroBlock is never written.
var zeroBlock [BlockSize]byte
