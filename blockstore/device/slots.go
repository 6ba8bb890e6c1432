package device

import "math/bits"

// slotSet is a set of the slots of a chunk.
type slotSet [largeBlocks / 64]uint64

func (s *slotSet) has(slot int) bool { return s[slot/64]&(1<<(slot%64)) != 0 }
func (s *slotSet) add(slot int)      { s[slot/64] |= 1 << (slot % 64) }
func (s *slotSet) remove(slot int)   { s[slot/64] &^= 1 << (slot % 64) }

func (s slotSet) count() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

// slotRange returns the slots [lo, hi).
func slotRange(lo, hi int) (s slotSet) {
	for i := lo / 64; i*64 < hi; i++ {
		s[i] = ^uint64(0) << max(lo-i*64, 0) & (^uint64(0) >> max((i+1)*64-hi, 0))
	}
	return s
}

func (s slotSet) empty() bool { return s[0]|s[1]|s[2]|s[3] == 0 }

func (s slotSet) and(t slotSet) slotSet {
	return slotSet{s[0] & t[0], s[1] & t[1], s[2] & t[2], s[3] & t[3]}
}

func (s slotSet) or(t slotSet) slotSet {
	return slotSet{s[0] | t[0], s[1] | t[1], s[2] | t[2], s[3] | t[3]}
}

func (s slotSet) without(t slotSet) slotSet {
	return slotSet{s[0] &^ t[0], s[1] &^ t[1], s[2] &^ t[2], s[3] &^ t[3]}
}

// all yields the slots in order.
func (s slotSet) all(yield func(slot int) bool) {
	for i, word := range s {
		for ; word != 0; word &= word - 1 {
			if !yield(i*64 + bits.TrailingZeros64(word)) {
				return
			}
		}
	}
}

// runs yields each run [lo, hi) of consecutive slots.
func (s slotSet) runs(yield func(lo, hi int) bool) {
	lo, hi := 0, 0
	for slot := range s.all {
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

// bounds returns the smallest range [lo, hi) that contains the set.
func (s slotSet) bounds() (lo, hi int) {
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

// bitmap returns the set as a bitmap of n slots, LSB first.
func (s slotSet) bitmap(n int) []byte {
	b := make([]byte, (n+7)/8)
	for i := range b {
		b[i] = byte(s[i/8] >> (i % 8 * 8))
	}
	return b
}

// slotsOf is the inverse of bitmap.
func slotsOf(bitmap []byte) (s slotSet) {
	for i, b := range bitmap {
		s[i/8] |= uint64(b) << (i % 8 * 8)
	}
	return s
}
