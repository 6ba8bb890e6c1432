package backlog

import (
	"dfs/internal/space"
	"dfs/pool/slot"
)

// histogram counts pieces by how many of their blocks are in the store.
type histogram [slot.PieceBlocks + 1]uint64

func (h *histogram) blocks() (sum uint64) {
	for stored, pieces := range h {
		sum += uint64(stored) * pieces
	}
	return sum
}

// fullest returns the fewest pieces that have so many blocks, or all.
func (h *histogram) fullest(blocks uint64) (chosen histogram) {
	for stored := uint64(slot.PieceBlocks); stored > 0; stored-- {
		chosen[stored] = min(h[stored], (blocks+stored-1)/stored)
		blocks -= min(blocks, chosen[stored]*stored)
	}
	return chosen
}

// take removes one piece, and reports whether there was one.
func (h *histogram) take(stored uint64) bool {
	if h[stored] == 0 {
		return false
	}
	h[stored]--
	return true
}

// Patched counts pieces that have fewer blocks in the store than in the pool.
type Patched struct {
	rested   histogram
	freeable histogram // changed since the newest snapshot, and not busy
}

// Choose returns the patched pieces that have no room in the store, and adds them to Due.
func (t *Totals) Choose(store space.Store) (chosen Patched) {
	overwrites := space.Overwrites{Store: store, Blocks: t.Patches, Leaving: t.Due + t.Busy}
	if excess := overwrites.RestedExcess(t.patched.rested.blocks()); excess > 0 {
		chosen.rested = t.patched.rested.fullest(excess)
		t.Due += chosen.rested.blocks()
		return chosen
	}
	excess := overwrites.Excess()
	chosen.freeable = t.patched.freeable.fullest(excess)
	found := chosen.freeable.blocks()
	t.Due += found
	t.Busy += min(t.busyPatches, excess-min(excess, found))
	return chosen
}
