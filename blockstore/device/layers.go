package device

import (
	"slices"

	"dfs/blockstore"
)

// layerFlags are the flags of a map entry.
type layerFlags uint8

const (
	// flagUnpunched marks a window whose absent slots may still take space on the host.
	flagUnpunched layerFlags = 1 << iota

	flagsKnown = flagUnpunched
)

// The methods below treat an entry as a stack. Its layers are numbered from 0, the oldest, to depth()-1, the entry itself.

// exists reports whether the map has the chunk. The opposite is a removal in a delta.
func (e *entry) exists() bool { return e.win != noWindow || !e.holes.empty() || len(e.below) > 0 }

// plain reports whether the stack is one that a device without snapshots could have written.
func (e *entry) plain() bool {
	return e.birth == 0 && e.flags == 0 && e.holes.empty() && len(e.below) == 0
}

func (e *entry) depth() int { return len(e.below) + 1 }

func (e *entry) layer(i int) *entry {
	if i == len(e.below) {
		return e
	}
	return &e.below[i]
}

// cover returns the slots in which the layer hides those below it.
func (e *entry) cover() slotSet { return e.present.or(e.holes) }

// bornBefore returns the number of layers whose birth is below index.
func (e *entry) bornBefore(index uint64) int {
	n := e.depth()
	for n > 0 && e.layer(n-1).birth >= index {
		n--
	}
	return n
}

// seenBy returns the number of layers that a view reads.
func (e *entry) seenBy(v blockstore.View) int {
	if v == blockstore.Live {
		return e.depth()
	}
	return e.bornBefore(uint64(v))
}

// overlay returns the slots that the layers [lo, hi) together have written and trimmed.
func (e *entry) overlay(lo, hi int) (present, holes slotSet) {
	for i := lo; i < hi; i++ {
		l := e.layer(i)
		present, holes = present.without(l.holes).or(l.present), holes.without(l.present).or(l.holes)
	}
	return present, holes
}

// visible returns the slots that are present in the lowest n layers together.
func (e *entry) visible(n int) slotSet {
	present, _ := e.overlay(0, n)
	return present
}

// changes is overlay without the holes that hide nothing.
func (e *entry) changes(lo, hi int) (present, holes slotSet) {
	if present, holes = e.overlay(lo, hi); !holes.empty() {
		holes = holes.and(e.visible(lo))
	}
	return present, holes
}

// provider returns the layer among the lowest n that a read of slot comes from, or -1 if the block is absent.
func (e *entry) provider(n, slot int) int {
	for i := n - 1; i >= 0; i-- {
		if l := e.layer(i); l.present.has(slot) {
			return i
		} else if l.holes.has(slot) {
			break
		}
	}
	return -1
}

// generationEnd returns the end of the run of layers from lo on that no snapshot separates.
func (e *entry) generationEnd(set *snapshotSet, lo int) int {
	generation, hi := set.generationOf(e.layer(lo).birth), lo+1
	for hi < e.depth() && set.generationOf(e.layer(hi).birth) == generation {
		hi++
	}
	return hi
}

// layers returns a copy of all layers, oldest first.
func (e *entry) layers() []entry {
	all := append(make([]entry, 0, e.depth()), e.below...)
	all = append(all, *e)
	all[len(all)-1].below = nil
	return all
}

// stackOf makes a stack of layers, oldest first, and keeps the slice.
func stackOf(layers []entry, last uint64) entry {
	if len(layers) == 0 {
		return entry{win: noWindow}
	}
	top := layers[len(layers)-1]
	if top.last = last; len(layers) > 1 {
		top.below = slices.Clip(layers[:len(layers)-1])
	}
	return top
}

// pushed returns the stack with an empty layer on top.
func (e *entry) pushed(birth uint64) entry {
	top := entry{win: noWindow, birth: birth, last: e.last}
	if e.exists() {
		top.below = e.layers()
	}
	return top
}

// compact takes the windows from layers without a present slot, and removes the layers that then have no effect.
func compact(layers []entry) (kept []entry, freed []window) {
	for _, l := range layers {
		if l.present.empty() && l.win != noWindow {
			freed = append(freed, l.win)
			l.win, l.flags = noWindow, 0
		}
		if l.exists() {
			kept = append(kept, l)
		}
	}
	return kept, freed
}
