package source

import (
	"slices"

	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/stripe"
)

// assembly puts a slot together from the remains of its copies. It judges each block by itself, so damage in different
// rows of all shards loses nothing.
type assembly struct {
	want  slot.Info
	into  *[slot.PieceBytes]byte
	coder *stripe.Coder

	head    *slot.Head // the first intact one
	shards  []shardRows
	checked int       // of shards
	good    slot.Mask // the wanted blocks that are in their places
}

// shardRows is what one copy has supplied.
type shardRows struct {
	slot.Image
	rows slot.Mask
}

// add takes in a copy. The rows of one whose head is damaged wait for another copy's head.
func (a *assembly) add(shard slot.Shard, found disk.Remains, image []byte) {
	if found.HasHead && !a.accepts(&found.Head) {
		return
	}
	found.Head.Shard = shard
	a.shards = append(a.shards, shardRows{slot.Image{Head: found.Head, Buffer: image}, found.Rows})
	if a.head == nil {
		return
	}
	for ; a.checked < len(a.shards); a.checked++ {
		a.check(&a.shards[a.checked])
	}
	for _, block := range (a.want.Mask & a.head.Mask &^ a.good).All() {
		a.decode(block)
	}
}

func (a *assembly) accepts(head *slot.Head) bool {
	if a.head == nil && head.Owner == a.want.Owner {
		a.head = new(*head)
	}
	return a.head != nil && a.head.SameSlot(head)
}

// check drops the damaged rows of a shard, and takes its wanted blocks.
func (a *assembly) check(s *shardRows) {
	s.rows &= s.Shard.Rows(a.head.Mask)
	if hasOwnHead := s.Mask != 0; s.Shard.IsParity() && !hasOwnHead {
		return // only its head had the checksums, but a decoded block is verified anyway
	}
	s.Info, s.Sums = a.head.Info, a.head.Sums
	s.rows &^= s.Check(s.rows, s.Row)
	if s.Shard.IsParity() {
		return
	}
	for _, row := range s.rows.All() {
		if block := s.Shard.Block(row); a.want.Mask.Has(block) {
			copy(a.place(block), s.Row(row))
			a.good |= 1 << block
		}
	}
}

func (a *assembly) place(block int) []byte { return a.into[block*slot.BlockSize:][:slot.BlockSize] }

// decode tries each layout of which a parity shard has come.
func (a *assembly) decode(block int) {
	for width := 2; width <= slot.WidthMax; width++ {
		var row stripe.Row
		for i := range a.shards {
			if s := &a.shards[i]; s.Shard.Width() == width && s.rows.Has(block/width) {
				row[s.Shard.Index()] = s.Row(block / width)
			}
		}
		hasParity := slices.ContainsFunc(row[width:], func(b []byte) bool { return b != nil })
		if hasParity && a.coder.Decode(a.head, width, block, row, a.place(block)) {
			a.good |= 1 << block
			return
		}
	}
}
