package sim

import (
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/klauspost/reedsolomon"

	"dfs/pool/slot"
)

// The fields of a head, as docs/internals/formats.md gives them.
const inodeAt, pieceAt, maskAt, sumsAt, shardCodeAt = 24, 32, 40, 48, 308

// fold is the XOR of a block's parts. Parity is linear, so the parity of a row's folds is the fold of its parity, and
// the audit need not keep the blocks. The length is a prime, because the workload's words would cancel each other out.
type fold [127]byte

func foldOf(block []byte) (f fold) {
	for part := range slices.Chunk(block, len(f)) {
		subtle.XORBytes(f[:], f[:], part)
	}
	return f
}

// contents checks each block that any disk gets against the other shards of its slot. It does not use package stripe.
type contents struct {
	mu       sync.Mutex
	slots    map[slot.Ref]*slotContent
	parts    map[slot.Part]slot.Set // the slots that any disk has ever got
	encoders map[int]reedsolomon.Encoder
}

type slotContent struct {
	slot.Info
	sums   [slot.PieceBlocks]uint32
	seen   slot.Mask
	blocks [slot.PieceBlocks]fold // zeros for an absent block
	parity []parityBlock          // that wait for the other blocks of their rows
}

type parityBlock struct {
	shard slot.Shard
	row   int
	fold  fold
}

func newContents() *contents {
	return &contents{slots: map[slot.Ref]*slotContent{}, parts: map[slot.Part]slot.Set{},
		encoders: map[int]reedsolomon.Encoder{}}
}

func (c *contents) written() map[slot.Part]slot.Set {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.parts)
}

// of returns what has been written to a slot.
func (c *contents) of(ref slot.Ref) slotContent {
	c.mu.Lock()
	defer c.mu.Unlock()
	return *c.slots[ref]
}

// addHead checks that all heads of a slot have the same owner, mask and checksums, and that each names its own shard.
func (c *contents) addHead(part slot.Part, n int, block []byte) error {
	le := binary.LittleEndian
	head := &slotContent{Ref: part.Ref(n), Mask: slot.Mask(le.Uint64(block[maskAt:])),
		Ino: le.Uint64(block[inodeAt:]), Piece: le.Uint64(block[pieceAt:])}
	for i := range head.sums {
		head.sums[i] = le.Uint32(block[sumsAt+4*i:])
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.parts[part] = c.parts[part].Union(slot.SetOf(n))
	switch first := c.slots[head.Ref]; {
	case uint64(le.Uint32(block[shardCodeAt:])) != part.Shard.Code():
		return fmt.Errorf("parity rule 4: slot %d of %v gets the head of another shard", n, part)
	case first == nil:
		c.slots[head.Ref] = head
	case first.Info != head.Info || first.sums != head.sums:
		return fmt.Errorf("%s: slot %d of %v gets a second content", ruleFor(part.Shard, 2), n, part)
	}
	return nil
}

// isAbsent reports whether a slot's head leaves out a row of a shard. Parity is absent only with its whole row.
func (s *slotContent) isAbsent(shard slot.Shard, row int) bool {
	if shard.IsParity() {
		return slot.Run(row*shard.Width(), (row+1)*shard.Width())&s.Mask == 0
	}
	return !s.Mask.Has(row*shard.Width() + shard.Index())
}

// areAbsent reports whether the rows from first to last hold nothing of a slot that has been written.
func (c *contents) areAbsent(part slot.Part, n, first, last int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.slots[part.Ref(n)]
	for row := first; row <= last; row++ {
		if s == nil || !s.isAbsent(part.Shard, row) {
			return false
		}
	}
	return true
}

// addRow checks a data block against the writer's checksum, and parity as soon as its row is known. An absent row may
// get zeros.
func (c *contents) addRow(part slot.Part, n, row int, data []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.slots[part.Ref(n)]
	if s.isAbsent(part.Shard, row) && isZero(data) {
		return nil
	}
	if part.Shard.IsParity() {
		s.parity = append(s.parity, parityBlock{part.Shard, row, foldOf(data)})
		return c.checkParity(s)
	}
	block := row*part.Shard.Width() + part.Shard.Index()
	if s.Sum(block, data) != s.sums[block] {
		return fmt.Errorf("%s: row %d in slot %d of %v is not the writer's block", ruleFor(part.Shard, 2), row, n, part)
	}
	if s.seen.Has(block) {
		return nil
	}
	s.seen |= 1 << block
	s.blocks[block] = foldOf(data)
	return c.checkParity(s)
}

func (c *contents) checkParity(s *slotContent) error {
	waiting := s.parity[:0]
	for _, p := range s.parity {
		width := p.shard.Width()
		if slot.Run(p.row*width, (p.row+1)*width)&s.Mask&^s.seen != 0 {
			waiting = append(waiting, p)
			continue
		}
		row, err := c.encode(width, s.blocks[p.row*width:])
		if err != nil {
			return err
		}
		if fold(row[p.shard.Index()]) != p.fold {
			return fmt.Errorf("parity rule 2: row %d in slot %d of %v has wrong parity", p.row, s.Slot,
				slot.Part{Segment: s.Segment, Shard: p.shard})
		}
	}
	s.parity = waiting
	return nil
}

// encode returns the row that begins with the given blocks, with all its parity.
func (c *contents) encode(width int, blocks []fold) (row [][]byte, err error) {
	if c.encoders[width] == nil {
		if c.encoders[width], err = reedsolomon.New(width, slot.ParityMax, reedsolomon.WithMaxGoroutines(1)); err != nil {
			return nil, err
		}
	}
	folds := make([]fold, width+slot.ParityMax)
	copy(folds[:width], blocks)
	for i := range folds {
		row = append(row, folds[i][:])
	}
	return row, c.encoders[width].Encode(row)
}
