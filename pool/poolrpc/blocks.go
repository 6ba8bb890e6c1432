package poolrpc

import (
	"math/bits"
	"net"
	"slices"
	"sync"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// slotCache reuses the buffers of slots.
type slotCache struct{ free sync.Pool }

func (c *slotCache) get() *Slot {
	if s, ok := c.free.Get().(*Slot); ok {
		s.Head = slot.Head{}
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
	return s.behind(s.encodeHead(), s.Mask)
}

// behind returns a frame, and then rows of the buffer.
func (s *Slot) behind(frame []byte, rows slot.Mask) net.Buffers {
	if rows == 0 {
		return net.Buffers{frame}
	}
	end := (1 + bits.TrailingZeros64(uint64(rows))) * slot.BlockSize
	place := s.Buffer[end-len(frame) : end]
	copy(place, frame)
	return join(net.Buffers{place}, rowsAt(rows, s.Row))
}

func rowsAt(rows slot.Mask, place func(row int) []byte) [][]byte {
	list := make([][]byte, rows.Count())
	for rank, row := range rows.All() {
		list[rank] = place(row)
	}
	return list
}

// encodeData computes the checksums, and returns the frame and the blocks.
func encodeData(d slot.Data) net.Buffers {
	var s Slot
	s.Info, s.Sums = d.Info, d.Sums()
	return join(net.Buffers{s.encodeHead()}, d.Blocks)
}

// readBlocks fills the blocks of d, and returns those that do not fit their checksums.
func readBlocks(in vectorReader, d slot.Data, sums *[slot.PieceBlocks]uint32) (bad slot.Data, err error) {
	if err := fill(in, d.Blocks); err != nil {
		return d, err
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
