package stripe

import (
	"bytes"
	"testing"

	"dfs/pool/slot"
)

// Wrong parity that fits its own checksums passes every scrub, so only decoding shows it. Each slot here has one row.
func TestTheParityOfEverySlotDecodes(t *testing.T) {
	c := NewCoder()
	got := make([]byte, slot.BlockSize)
	for width := 2; width <= slot.WidthMax; width++ {
		whole := wholeSlot(slot.Run(0, width))
		shards := cutAll(t, c, whole, width)
		for number := range slot.PerSegment {
			whole.Slot = number
			for block := range width {
				whole.Sums[block] = whole.Sum(block, whole.Row(block))
			}
			if err := c.Cut(whole, shards...); err != nil {
				t.Fatalf("width %d, slot %d: %v", width, number, err)
			}
			block := number % width
			for otherParity := width; otherParity < len(shards); otherParity++ {
				lost := uint(1)<<block | 1<<otherParity
				ok := c.Decode(&whole.Head, width, block, rowOf(shards, 0, lost), got)
				if !ok || !bytes.Equal(got, whole.Row(block)) {
					t.Fatalf("width %d, slot %d: block %d is wrong without the shards %b", width, number, block, lost)
				}
			}
		}
	}
}
