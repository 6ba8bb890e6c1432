package poolrpc

import (
	"context"

	"dfs/pool/slot"
)

// assemble builds a pulled slot from single blocks, after the copies have refused the whole slot. No reply has the
// slot's mask. So r is done only if each block was read, or is absent from a copy whose head is intact.
func (b *batch) assemble(ctx context.Context, sources []source, r *read) {
	r.whole.Info = slot.Info{Ref: r.Ref}
	unknown := slot.Full
	for _, from := range sources {
		good, absent := b.askBlocks(ctx, from, unknown, r.whole)
		if unknown &^= good; absent != 0 && b.stillHas(ctx, from, r.Ref, good) {
			unknown &^= absent
		}
	}
	if unknown == 0 {
		r.Mask = 0
	}
}

// stillHas reads a good block again. A copy that has lost the slot meanwhile calls every block absent.
func (b *batch) stillHas(ctx context.Context, from source, ref slot.Ref, good slot.Mask) bool {
	scratch := b.client.slots.get()
	defer b.client.slots.put(scratch)
	scratch.Info = slot.Info{Ref: ref}
	again, _ := b.askBlocks(ctx, from, good&-good, scratch)
	return again != 0
}

// askBlocks asks one copy for each wanted block by itself, and adds the good blocks to a slot.
func (b *batch) askBlocks(ctx context.Context, from source, wanted slot.Mask, into *Slot) (good, absent slot.Mask) {
	if wanted == 0 || b.isSilent(from) {
		return 0, 0
	}
	b.reads = nil
	for _, block := range wanted.All() {
		info := slot.Info{Ref: into.Ref, Mask: 1 << block}
		b.reads = append(b.reads, &read{Info: info, whole: slotAt(into.Buffer)})
	}
	if b.ask(ctx, from) != nil {
		b.silent = append(b.silent, from.Disk)
		return 0, 0
	}
	for rank, block := range wanted.All() {
		if r := b.reads[rank]; r.absent {
			absent |= 1 << block
		} else if r.Mask == 0 && (into.Mask == 0 || into.Owner == r.whole.Owner) {
			good |= 1 << block
			into.Owner, into.Mask, into.Sums[block] = r.whole.Owner, into.Mask|good, r.whole.Sums[block]
		}
	}
	return good, absent
}
