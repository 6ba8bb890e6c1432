package wal

import (
	"math/rand/v2"
	"testing"

	"dfs/tests/support/tier"
)

// disk is the model of a device: the blocks that are present.
type disk map[Addr]*[BlockSize]byte

func (d disk) redo(rec *Record) {
	for _, s := range rec.Trims {
		d.trim(s)
	}
	for _, s := range rec.Zeros {
		d.zero(s)
	}
	for _, g := range rec.Ranges {
		d.put(g)
	}
}

func (d disk) trim(s Span) {
	for i := range s.Count {
		delete(d, Addr{s.VDisk, s.Block + i})
	}
}

func (d disk) zero(s Span) {
	for i := range s.Count {
		d[Addr{s.VDisk, s.Block + i}] = new([BlockSize]byte)
	}
}

func (d disk) put(g Range) {
	if d[g.Addr] == nil {
		d[g.Addr] = new([BlockSize]byte)
	}
	copy(d[g.Addr][g.Off:], g.Data)
}

func (d disk) write(a Addr, off uint32, data []byte) {
	for i, b := range data {
		at := uint64(off) + uint64(i)
		d.put(Range{Addr: Addr{a.VDisk, a.Block + at/BlockSize}, Off: uint32(at % BlockSize), Data: []byte{b}})
	}
}

func (d disk) equal(e disk) bool {
	if len(d) != len(e) {
		return false
	}
	for a, b := range d {
		if e[a] == nil || *e[a] != *b {
			return false
		}
	}
	return true
}

// randomStep makes one random change of few blocks, so that changes meet, in o and in the model.
func randomStep(r *rand.Rand, o *Op, model disk) {
	s := Span{VDisk: uint64(1 + r.IntN(2)), Block: uint64(r.IntN(8)), Count: uint64(r.IntN(4))}
	switch r.IntN(6) {
	case 0:
		o.Trim(s)
		model.trim(s)
	case 1:
		o.Zero(s)
		model.zero(s)
	default:
		off := uint32(r.IntN(BlockSize))
		n := 1 + r.IntN(60)
		switch r.IntN(4) {
		case 0:
			off, n = 0, BlockSize*(1+r.IntN(3))
		case 1:
			n = 1 + r.IntN(2*BlockSize)
		}
		data := fill(n, byte(r.Uint32()))
		a := Addr{s.VDisk, s.Block}
		o.Write(a, off, data)
		model.write(a, off, data)
	}
}

// TestOpOrder: whatever the order of the changes of an operation, its record gives the same blocks.
func TestOpOrder(t *testing.T) {
	tier.Slow(t)
	r := rand.New(rand.NewPCG(5, 6))
	for i := range 3000 {
		model, dev := disk{}, disk{}
		before := Op{}
		before.Zero(Span{VDisk: 1, Block: 0, Count: 6})
		before.Write(Addr{2, 3}, 5, fill(100, 1))
		model.redo(&before.Record)
		dev.redo(&before.Record)
		var op Op
		for range 1 + r.IntN(10) {
			randomStep(r, &op, model)
		}
		if err := op.Validate(); err != nil {
			t.Fatal(err)
		}
		rec := decode(t, op.AppendTo(nil))
		for range 2 { // redo is idempotent
			dev.redo(rec)
			if !dev.equal(model) {
				t.Fatalf("run %d: blocks differ after %+v", i, op)
			}
		}
	}
}

func TestOpMerges(t *testing.T) {
	var op Op
	if !op.Empty() {
		t.Fatal("a new Op is not empty")
	}
	for i := range uint64(10) {
		op.Trim(Span{VDisk: 4, Block: 100 + i, Count: 1})
	}
	op.Trim(Span{VDisk: 4, Block: 90, Count: 10})
	op.Trim(Span{VDisk: 4, Block: 5, Count: 1 << 63})
	op.Trim(Span{VDisk: 4, Block: BlocksMax, Count: 1})
	op.Zero(Span{VDisk: 4, Block: 0, Count: 0})
	if len(op.Trims) != 1 || op.Trims[0] != (Span{VDisk: 4, Block: 5, Count: BlocksMax - 5}) || len(op.Zeros) != 0 {
		t.Fatalf("%+v", op)
	}
	op.Zero(Span{VDisk: 4, Block: 10, Count: 10})
	op.Trim(Span{VDisk: 4, Block: 12, Count: 3})
	if len(op.Zeros) != 2 || op.Zeros[0] != (Span{VDisk: 4, Block: 10, Count: 2}) || op.Zeros[1] != (Span{VDisk: 4, Block: 15, Count: 5}) {
		t.Fatalf("%+v", op.Zeros)
	}
	op.AddAlloc(7)
	op.AddAlloc(-9)
	if op.AllocDelta != -2 || op.Empty() {
		t.Fatal(op.AllocDelta)
	}
	op.Reset()
	if !op.Empty() || op.Bytes() != recordHeaderLen {
		t.Fatalf("after Reset %+v", op)
	}
}
