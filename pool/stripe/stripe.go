// Package stripe cuts slots into shards, and decodes missing blocks. slot.Shard has the geometry.
//
// # Contract
//
//  1. A block counts as zeros in its row only if the head's mask says that it is absent.
//  2. Parity is test-decoded before it is returned, because wrongly encoded parity would fit its own checksums.
//  3. A decoded block counts only if it fits the writer's checksum.
//
// Parity is Reed-Solomon over GF(2⁸), with the library's default matrix. That matrix is part of the stored format.
package stripe

import (
	"bytes"
	"math/bits"
	"sync"

	"github.com/klauspost/reedsolomon"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/pool/slot"
)

// Coder is safe for concurrent use.
type Coder struct {
	// Failed hears of parity that came out wrong. It may be nil. Set it before the first Cut.
	Failed selfcheck.Reporter

	encoders [slot.WidthMax + 1]reedsolomon.Encoder // by width
	scratch  sync.Pool                              // of *scratch
	zeros    [slot.BlockSize]byte
}

// scratch has room for the data shards of any width, and for one more.
type scratch [slot.PieceBytes + slot.PieceBytes/2]byte

// NewCoder returns a Coder.
func NewCoder() *Coder {
	c := &Coder{scratch: sync.Pool{New: func() any { return new(scratch) }}}
	for width := 2; width <= slot.WidthMax; width++ {
		encoder, err := reedsolomon.New(width, slot.ParityMax, reedsolomon.WithMaxGoroutines(1))
		if err != nil {
			panic(err) // only for invalid numbers of shards
		}
		c.encoders[width] = encoder
	}
	return c
}

// Cut fills shards of one width from a whole slot. Each image names its Shard. The caller has verified the blocks on
// which those shards depend. The other blocks may have any content.
func (c *Coder) Cut(whole *slot.Image, shards ...*slot.Image) error {
	var parity []*slot.Image
	for _, to := range shards {
		to.Head = slot.Head{Info: whole.Info, Sums: whole.Sums, Shard: to.Shard}
		if to.Shard.IsParity() {
			parity = append(parity, to)
			continue
		}
		for _, row := range to.Rows().All() {
			copy(to.Row(row), whole.Row(to.Shard.Block(row)))
		}
	}
	if len(parity) == 0 {
		return nil
	}
	return c.encode(whole, parity)
}

// encode works on all rows at once, which is several times as fast as row by row.
func (c *Coder) encode(whole *slot.Image, parity []*slot.Image) error {
	memory := c.scratch.Get().(*scratch)
	defer c.scratch.Put(memory)
	width := parity[0].Shard.Width()
	size := bits.Len64(uint64(parity[0].Rows())) * slot.BlockSize
	data := gather(whole, width, memory[:width*size])
	for _, to := range parity {
		rows := to.Buffer[slot.BlockSize:][:size]
		if err := c.rebuild(width, data, to.Shard.Index(), rows); err != nil {
			return err
		}
		to.SetParitySums(to.Row)
		if !c.decodesRightly(whole, data, to, memory[width*size:][:size]) {
			c.Failed.Report(selfcheck.Failure{Check: selfcheck.Parity})
			return errors.New(errors.KindCorrupt,
				"the parity of slot %v came out wrong; check this machine's memory and processor", whole.Ref)
		}
	}
	return nil
}

// gather copies the data shards into memory, one after another.
func gather(whole *slot.Image, width int, memory []byte) (data shardBytes) {
	size := len(memory) / width
	for index := range width {
		data[index] = memory[index*size:][:size]
		for row := range size / slot.BlockSize {
			place := data[index][row*slot.BlockSize:][:slot.BlockSize]
			if block := row*width + index; whole.Mask.Has(block) {
				copy(place, whole.Row(block))
			} else {
				clear(place)
			}
		}
	}
	return data
}

// decodesRightly decodes the first data shard from the parity and the other data shards. An error in any byte of the
// parity changes the result.
func (c *Coder) decodesRightly(whole *slot.Image, data shardBytes, parity *slot.Image, decoded []byte) bool {
	width, expected := parity.Shard.Width(), data[0]
	data[0] = nil
	data[parity.Shard.Index()] = parity.Buffer[slot.BlockSize:][:len(decoded)]
	if c.rebuild(width, data, 0, decoded) != nil || !bytes.Equal(decoded, expected) {
		return false
	}
	// The encoder has read copies of the blocks, and one of these may have been damaged.
	data[0] = decoded
	for index := range width {
		head := slot.Head{Info: whole.Info, Sums: whole.Sums, Shard: slot.ShardOf(width, index)}
		if head.Check(head.Rows(), func(row int) []byte { return data[index][row*slot.BlockSize:][:slot.BlockSize] }) != 0 {
			return false
		}
	}
	return true
}

// shardBytes has the same rows of each shard, by index. Nil is missing, and not zeros.
type shardBytes [slot.ShardsMax][]byte

// rebuild computes one missing shard.
func (c *Coder) rebuild(width int, known shardBytes, index int, into []byte) error {
	var required [slot.ShardsMax]bool
	required[index] = true
	known[index] = into[:0]
	shards := width + slot.ParityMax
	if index < width {
		return c.encoders[width].ReconstructSome(known[:shards], required[:width])
	}
	return c.encoders[width].ReconstructSome(known[:shards], required[:shards])
}

// Row is the blocks of one row that a reader has, by the index of their shard. The others are nil.
type Row [slot.ShardsMax][]byte

// Decode computes one stored block of a slot from the rest of its row, and reports whether that has succeeded. Any of
// the row's blocks may be wrong, so it tries each choice of as many blocks as the layout is wide.
func (c *Coder) Decode(head *slot.Head, width, block int, row Row, into []byte) bool {
	first, index := block-block%width, block%width
	for i := range width {
		if !head.Mask.Has(first + i) {
			row[i] = c.zeros[:]
		}
	}
	row[index] = nil
	for choice := range uint(1) << (width + slot.ParityMax) {
		if chosen, ok := row.choose(choice); ok && bits.OnesCount(choice) == width {
			if c.rebuild(width, chosen, index, into) == nil && head.Sum(block, into) == head.Sums[block] {
				return true
			}
		}
	}
	return false
}

// choose returns the blocks whose bits are set, unless one of them is missing.
func (r *Row) choose(choice uint) (chosen shardBytes, ok bool) {
	for i, b := range r {
		if choice>>i&1 == 0 {
			continue
		}
		if b == nil {
			return chosen, false
		}
		chosen[i] = b
	}
	return chosen, true
}
