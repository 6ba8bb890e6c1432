package direct

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"testing"

	"dfs/fs/layout"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

const blockSize = layout.BlockSize

// disk is the store and the pool, after the records that have reached the log. It shares no code with Rewrite.
type disk struct {
	t      *testing.T
	blocks map[wal.Addr][]byte
	slots  map[slot.Ref]storedSlot // all that were put
	live   map[slot.Ref]int        // the blocks of each slot that is adopted and not dropped
	zeros  int                     // the pool's count of allocated zeros
}

type storedSlot struct {
	owner  slot.Owner
	blocks map[int][]byte
}

func newDisk(t *testing.T) *disk {
	return &disk{t: t, blocks: map[wal.Addr][]byte{}, slots: map[slot.Ref]storedSlot{}, live: map[slot.Ref]int{}}
}

func (d *disk) put(data slot.Data) {
	s := storedSlot{owner: data.Owner, blocks: map[int][]byte{}}
	for rank, block := range data.Mask.All() {
		s.blocks[block] = bytes.Clone(data.Blocks[rank])
	}
	d.slots[data.Ref] = s
}

func covers(s wal.Span, a wal.Addr) bool {
	return a.VDisk == s.VDisk && a.Block >= s.Block && a.Block-s.Block < s.Count
}

// apply redoes a record, and checks its count of allocated blocks.
func (d *disk) apply(r *wal.Record) {
	before := len(d.blocks)
	for _, s := range r.Trims {
		maps.DeleteFunc(d.blocks, func(a wal.Addr, _ []byte) bool { return covers(s, a) })
	}
	for _, s := range r.Zeros {
		for i := range s.Count {
			d.blocks[wal.Addr{VDisk: s.VDisk, Block: s.Block + i}] = make([]byte, blockSize)
		}
	}
	for _, g := range r.Ranges {
		block := d.read(g.Addr)
		copy(block[g.Off:], g.Data)
		d.blocks[g.Addr] = block
	}
	if delta := int64(len(d.blocks) - before); delta != r.AllocDelta {
		d.t.Fatalf("the record allocates %d blocks, but says %d", delta, r.AllocDelta)
	}
	d.applyEvents(r.Sections.Get(wal.SectionPool))
}

// applyEvents decodes table.Events.
func (d *disk) applyEvents(events []byte) {
	const adopt, drop, addZeros, removeZeros = 1, 2, 4, 5
	next := func() int {
		value, size := binary.Uvarint(events)
		events = events[size:]
		return int(value)
	}
	for len(events) > 0 {
		switch kind := next(); kind {
		case adopt, drop:
			ref := slot.Ref{Segment: slot.SegmentID(next()), Slot: next()}
			blocks := next()
			if kind == adopt && d.live[ref] == 0 {
				d.live[ref] = blocks
			} else if kind == drop && d.live[ref] == blocks {
				delete(d.live, ref)
			} else {
				d.t.Fatalf("event %d names %d blocks of slot %v, which has %d live ones", kind, blocks, ref, d.live[ref])
			}
		case addZeros:
			d.zeros += next()
		case removeZeros:
			d.zeros -= next()
		default:
			d.t.Fatalf("unexpected event %d", kind)
		}
	}
}

// read returns zeros for an absent block.
func (d *disk) read(a wal.Addr) []byte {
	if block := d.blocks[a]; block != nil {
		return block
	}
	return make([]byte, blockSize)
}

func (d *disk) pointer(o slot.Owner) filemap.Pointer {
	p, err := filemap.Get(d.read(layout.DataAddr(o.Ino, filemap.Block(o.Piece))), o)
	if err != nil {
		d.t.Fatal(err)
	}
	return p
}

// fileBlock reads a block of a piece from where the pointer p says.
func (d *disk) fileBlock(o slot.Owner, p filemap.Pointer, block int) []byte {
	if !p.Mask.Has(block) {
		return d.read(layout.DataAddr(o.Ino, o.Piece*slot.PieceBlocks+uint64(block)))
	}
	s := d.slots[p.Ref]
	if s.owner != o || len(s.blocks) != p.Stored {
		d.t.Fatalf("the pointer %+v of %+v does not fit its slot", p, o)
	}
	return s.blocks[block]
}

// checkCounts compares an inode's counts with its blocks and its map.
func (d *disk) checkCounts(in *layout.Inode) {
	var stored, pages, pooled uint64
	for a, block := range d.blocks {
		if a.VDisk != in.Ino {
			continue
		}
		stored++
		if filemap.IsPage(a.Block) {
			pages++
			if bytes.Count(block, []byte{0}) == blockSize {
				d.t.Fatalf("the map page %v is present and empty", a)
			}
			continue
		}
		p := d.pointer(slot.Owner{Ino: in.Ino, Piece: a.Block / slot.PieceBlocks})
		if p.Present().Has(int(a.Block % slot.PieceBlocks)) {
			d.t.Fatalf("block %v is in the store and in the pool", a)
		}
	}
	for _, piece := range pieces {
		pooled += uint64(d.pointer(slot.Owner{Ino: in.Ino, Piece: piece}).Present().Count())
	}
	if in.Blocks != stored+pooled || in.Pooled != pooled || in.MapPages != pages {
		d.t.Fatalf("%d blocks are stored, %d of them map pages, and %d pooled, but the inode is %+v",
			stored, pages, pooled, in)
	}
}

// checkTable compares the effect of the events with the pointers.
func (d *disk) checkTable() {
	live, zeros := map[slot.Ref]int{}, 0
	for _, ino := range inodes {
		for _, piece := range pieces {
			p := d.pointer(slot.Owner{Ino: ino, Piece: piece})
			zeros += p.Zeros.Count()
			if p.Mask != 0 {
				live[p.Ref] = p.Stored
			}
		}
	}
	if !maps.Equal(live, d.live) || zeros != d.zeros {
		d.t.Fatalf("the maps have the slots %v and %d zeros, the table %v and %d", live, zeros, d.live, d.zeros)
	}
}

// The remaining methods are the reads of contents.Session.

func (d *disk) ReadInto(_ context.Context, _ uint64, spans []wal.Span, blocks [][]byte) error {
	for _, s := range spans {
		for i := range s.Count {
			copy(blocks[0], d.read(wal.Addr{VDisk: s.VDisk, Block: s.Block + i}))
			blocks = blocks[1:]
		}
	}
	return nil
}

func (d *disk) Presence(_ context.Context, _ uint64, s wal.Span) ([]byte, error) {
	bitmap := make([]byte, (s.Count+7)/8)
	for a := range d.blocks {
		if i := a.Block - s.Block; covers(s, a) {
			bitmap[i/8] |= 1 << (i % 8)
		}
	}
	return bitmap, nil
}

func (d *disk) SkipAbsent(_ context.Context, _ uint64, from wal.Addr) (uint64, error) {
	next := uint64(math.MaxUint64)
	for a := range d.blocks {
		if a.VDisk == from.VDisk && a.Block >= from.Block {
			next = min(next, a.Block)
		}
	}
	return next, nil
}

func (d *disk) ReadSlots(_ context.Context, reads []slot.Data, _ pool.Pattern) error {
	for _, r := range reads {
		for rank, block := range r.Mask.All() {
			copy(r.Blocks[rank], d.slots[r.Ref].blocks[block])
		}
	}
	return nil
}

func (d *disk) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return ctx, func() {}
}

func (d *disk) Waited(_ context.Context, err error, _ string) error { return err }

func (d *disk) FailCheck(finding error) error { return finding }
