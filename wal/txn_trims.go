package wal

import (
	"cmp"
	"maps"
	"slices"
)

// A record applies its trims before its extents. So a transaction that trims or zeroes a block must give up the bytes
// that it holds of that block. They leave the index at once, and the encoding when the transaction is sealed. Removing
// a tree therefore takes a few records, and not one for each directory.

// trimWork is what a trim costs a replica, in the blocks that SpanBlocksMax counts.
const trimWork = 64

// addSpans takes in the trims and zeros of op.
func (t *txn) addSpans(op *Op) {
	t.work += trimWork * int64(len(op.Trims))
	for _, s := range op.Trims {
		t.trims = t.addSpan(t.trims, s)
	}
	for _, s := range op.Zeros {
		t.zeros = t.addSpan(t.zeros, s)
	}
}

// addSpan adds s to list, which is t.trims or t.zeros, and discards the bytes that s covers.
func (t *txn) addSpan(list []Span, s Span) []Span {
	held := len(t.index)
	if s.Count > uint64(held) {
		maps.DeleteFunc(t.index, func(a Addr, _ int) bool { return spanHas(s, a) })
	} else {
		for i := range s.Count {
			delete(t.index, Addr{s.VDisk, s.Block + i})
		}
	}
	t.discarded = t.discarded || len(t.index) < held

	last := max(0, len(list)-1) // s may join that span
	t.spans -= spansLen(list[last:])
	list = addSpan(list, s)
	t.spans += spansLen(list[last:])
	return list
}

func spansLen(list []Span) (n int) {
	for _, s := range list {
		n += spanLen(s)
	}
	return n
}

// compact removes discarded bytes from the encoding, and joins the trims that touch. The encoding does not grow.
func (t *txn) compact() {
	if len(t.trims) > 1 {
		t.joinTrims()
	}
	if !t.discarded {
		return
	}
	old := slices.Clone(t.buf)
	t.buf, t.extents, t.lastAt, t.discarded = t.buf[:recordHeaderLen], 0, 0, false
	for _, a := range slices.SortedFunc(maps.Keys(t.index), compareAddrs) {
		pieces := t.blocks[t.index[a]]
		for i, p := range pieces {
			pieces[i] = t.append(a, p.off, old[p.pos:p.pos+int(p.end-p.off)])
		}
	}
}

// joinTrims lets a replica free neighbouring inodes in one step, in whatever order their files were removed.
func (t *txn) joinTrims() {
	slices.SortFunc(t.trims, func(a, b Span) int { return compareAddrs(Addr{a.VDisk, a.Block}, Addr{b.VDisk, b.Block}) })
	joined := t.trims[:0]
	for _, s := range t.trims {
		joined = addSpan(joined, s)
	}
	t.trims, t.spans = joined, spansLen(joined)+spansLen(t.zeros)
}

func compareAddrs(a, b Addr) int {
	return cmp.Or(cmp.Compare(a.VDisk, b.VDisk), cmp.Compare(a.Block, b.Block))
}
