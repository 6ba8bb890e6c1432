package slot

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math/bits"
)

// SetBytesMax is the greatest length of a Set.
const SetBytesMax = PerSegment / 8

// Set is an immutable bitmap of a segment's slots, LSB first. It never ends with a zero byte, so the empty set is "",
// and equal sets are equal strings.
type Set string

// everySlot lends its memory to the sets of all slots of a segment.
var everySlot = Set(bytes.Repeat([]byte{0xff}, SetBytesMax))

// SetOf returns the set of the given slots.
func SetOf(slots ...int) Set {
	var b [SetBytesMax]byte
	for _, n := range slots {
		b[n/8] |= 1 << (n % 8)
	}
	return SetFrom(b[:])
}

// SetFrom converts a bitmap. It ignores bytes beyond SetBytesMax.
func SetFrom(bitmap []byte) Set {
	return Set(bytes.TrimRight(bitmap[:min(len(bitmap), SetBytesMax)], "\x00"))
}

// Range returns the set of the slots [from, to).
func Range(from, to int) Set {
	if from == 0 && to%8 == 0 && to <= PerSegment {
		return everySlot[:to/8]
	}
	var b [SetBytesMax]byte
	for i := from / 8; i*8 < to; i++ {
		b[i] = byte(Run(max(0, from-i*8), min(8, to-i*8)))
	}
	return SetFrom(b[:])
}

// Has reports whether slot n is in the set.
func (s Set) Has(n int) bool { return n/8 < len(s) && s[n/8]>>(n%8)&1 != 0 }

// Count returns the number of slots.
func (s Set) Count() (n int) {
	for ; len(s) >= 8; s = s[8:] {
		n += bits.OnesCount64(binary.LittleEndian.Uint64([]byte(s[:8])))
	}
	for i := range len(s) {
		n += bits.OnesCount8(s[i])
	}
	return n
}

// End returns one more than the highest slot, or 0 for the empty set.
func (s Set) End() int {
	if s == "" {
		return 0
	}
	return (len(s)-1)*8 + bits.Len8(s[len(s)-1])
}

// Union returns the slots that are in either set.
func (s Set) Union(other Set) Set {
	if other == "" {
		return s
	}
	var b [SetBytesMax]byte
	copy(b[:], s)
	for i := range len(other) {
		b[i] |= other[i]
	}
	return Set(b[:max(len(s), len(other))])
}

// Minus returns the slots of s that other lacks.
func (s Set) Minus(other Set) Set {
	if other == "" {
		return s
	}
	var b [SetBytesMax]byte
	copy(b[:], s)
	for i := range min(len(s), len(other)) {
		b[i] &^= other[i]
	}
	return SetFrom(b[:len(s)])
}

// Intersect returns the slots that are in both sets.
func (s Set) Intersect(other Set) Set { return s.Minus(s.Minus(other)) }

// All yields the slots in ascending order.
func (s Set) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range len(s) {
			for rest := s[i]; rest != 0; rest &= rest - 1 {
				if !yield(i*8 + bits.TrailingZeros8(rest)) {
					return
				}
			}
		}
	}
}
