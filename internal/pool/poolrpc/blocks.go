package poolrpc

import (
	"io"
	"math/bits"
	"net"
	"slices"
	"sync"

	"dfs/internal/base/errors"
	"dfs/internal/pool/slot"
)

// slotCache reuses the buffers of slots.
type slotCache struct{ free sync.Pool }

func (c *slotCache) get() *Slot {
	if s, ok := c.free.Get().(*Slot); ok {
		return s
	}
	return NewSlot()
}

func (c *slotCache) put(s *Slot) { c.free.Put(s) }

// join appends blocks to buffers, and merges those that are adjacent in memory.
func join(buffers net.Buffers, blocks [][]byte) net.Buffers {
	for _, b := range blocks {
		if n := len(buffers); n > 0 {
			if last := buffers[n-1]; cap(last)-len(last) >= len(b) && &last[:len(last)+1][len(last)] == &b[0] {
				buffers[n-1] = last[:len(last)+len(b)]
				continue
			}
		}
		buffers = append(buffers, b)
	}
	return buffers
}

// encode returns the frame and the blocks. The frame lies just before the first block, so a dense slot takes one write.
func (s *Slot) encode() net.Buffers {
	head, end := s.encodeHead(), (1+bits.TrailingZeros64(uint64(s.Mask)))*slot.BlockSize
	place := s.Buffer[end-len(head) : end]
	copy(place, head)
	return join(net.Buffers{place}, s.Data().Blocks)
}

// encodeData computes the checksums, and returns the frame and the blocks.
func encodeData(d slot.Data) net.Buffers {
	s := Slot{Info: d.Info, Sums: d.Sums()}
	return join(net.Buffers{s.encodeHead()}, d.Blocks)
}

// readBlocks fills the blocks of d, and returns those that do not fit their checksums.
func readBlocks(in io.Reader, d slot.Data, sums *[slot.PieceBlocks]uint32) (bad slot.Data, err error) {
	for _, b := range join(nil, d.Blocks) {
		if _, err := io.ReadFull(in, b); err != nil {
			return d, err
		}
	}
	bad.Ref, bad.Owner = d.Ref, d.Owner
	found := d.Sums()
	for rank, block := range d.Mask.All() {
		if found[block] != sums[block] {
			bad.Mask, bad.Blocks = bad.Mask|1<<block, append(bad.Blocks, d.Blocks[rank])
		}
	}
	return bad, nil
}

func checkData(d slot.Data) error {
	wrongSize := func(b []byte) bool { return len(b) != slot.BlockSize }
	if uint(d.Slot) >= slot.PerSegment || len(d.Blocks) != d.Mask.Count() || slices.ContainsFunc(d.Blocks, wrongSize) {
		return errors.New(errors.KindInvalid, "slot %v is out of range, or its buffers do not fit its mask", d.Ref)
	}
	return nil
}
