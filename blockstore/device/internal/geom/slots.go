package geom

import "math/bits"

// SlotSet is a set of the slots of a chunk.
type SlotSet [LargeBlocks / 64]uint64

// Has reports whether slot is in the set.
func (s *SlotSet) Has(slot int) bool { return s[slot/64]&(1<<(slot%64)) != 0 }

// Add inserts slot.
func (s *SlotSet) Add(slot int) { s[slot/64] |= 1 << (slot % 64) }

// Remove deletes slot.
func (s *SlotSet) Remove(slot int) { s[slot/64] &^= 1 << (slot % 64) }

// Count returns the number of slots.
func (s SlotSet) Count() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

// SlotRange returns the slots [lo, hi).
func SlotRange(lo, hi int) (s SlotSet) {
	for i := lo / 64; i*64 < hi; i++ {
		s[i] = ^uint64(0) << max(lo-i*64, 0) & (^uint64(0) >> max((i+1)*64-hi, 0))
	}
	return s
}

// Empty reports whether the set has no slot.
func (s SlotSet) Empty() bool { return s[0]|s[1]|s[2]|s[3] == 0 }

// And returns the intersection.
func (s SlotSet) And(t SlotSet) SlotSet {
	return SlotSet{s[0] & t[0], s[1] & t[1], s[2] & t[2], s[3] & t[3]}
}

// Or returns the union.
func (s SlotSet) Or(t SlotSet) SlotSet {
	return SlotSet{s[0] | t[0], s[1] | t[1], s[2] | t[2], s[3] | t[3]}
}

// Without returns the difference.
func (s SlotSet) Without(t SlotSet) SlotSet {
	return SlotSet{s[0] &^ t[0], s[1] &^ t[1], s[2] &^ t[2], s[3] &^ t[3]}
}

// All yields the slots in order.
func (s SlotSet) All(yield func(slot int) bool) {
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			if !yield(i*64 + bits.TrailingZeros64(word)) {
				return
			}
		}
	}
}

// Runs yields each run [lo, hi) of consecutive slots.
func (s SlotSet) Runs(yield func(lo, hi int) bool) {
	lo, hi := 0, 0
	for slot := range s.All {
		if slot != hi {
			if lo < hi && !yield(lo, hi) {
				return
			}
			lo = slot
		}
		hi = slot + 1
	}
	if lo < hi {
		yield(lo, hi)
	}
}

// Bounds returns the smallest range [lo, hi) that contains the set.
func (s SlotSet) Bounds() (lo, hi int) {
	for i, word := range s {
		if word == 0 {
			continue
		}
		if hi == 0 {
			lo = i*64 + bits.TrailingZeros64(word)
		}
		hi = i*64 + bits.Len64(word)
	}
	return lo, hi
}

// Bitmap returns the set as a bitmap of n slots, LSB first.
func (s SlotSet) Bitmap(n int) []byte {
	b := make([]byte, (n+7)/8)
	for i := range b {
		b[i] = byte(s[i/8] >> (i % 8 * 8))
	}
	return b
}

// SlotsOf is the inverse of bitmap.
func SlotsOf(bitmap []byte) (s SlotSet) {
	for i, b := range bitmap {
		s[i/8] |= uint64(b) << (i % 8 * 8)
	}
	return s
}
