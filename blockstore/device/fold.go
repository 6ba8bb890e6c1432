package device

import (
	"dfs/internal/pagemem"
)

// foldAtOnce is the number of blocks that a fold copies rather than wait a pass for a cheaper direction.
const foldAtOnce = 16

// foldable reports whether a folder has work in a stack.
func foldable(e *entry, set *snapshotSet) bool {
	for i := range e.depth() {
		if e.layer(i).flags&flagUnpunched != 0 || e.generationEnd(set, i) > i+1 {
			return true
		}
	}
	return false
}

// folder reduces one locked stack to a single layer for each generation:
//
//  1. Punch the slots that an earlier pass has pruned.
//  2. Prune: take the slots that a higher layer of the same generation hides out of the map.
//  3. Copy the remaining blocks of the generation into the unused slots of one of its windows.
//
// A slot that was pruned in this pass may still be needed after a crash. So its window is no target for a copy.
//
// The result has the birth of the generation's highest layer.
type folder struct {
	d         *Device
	c         *chunk
	roomBytes int64 // the most that may be copied

	changed      bool
	unfinished   bool // the stack needs another pass
	prunedBlocks uint64
	copiedBytes  int64
}

func (f *folder) run(set *snapshotSet) error {
	stack := &f.c.entry
	layers := stack.layers()
	for lo, hi := 0, 0; lo < len(layers); lo = hi {
		hi = stack.generationEnd(set, lo)
		if err := f.foldGeneration(layers[lo:hi], lo); err != nil {
			return err
		}
	}
	if f.changed {
		kept, freed := compact(layers)
		f.d.replaceStack(f.c, kept, freed)
	}
	return nil
}

// foldGeneration changes the layers of one generation in place, and leaves emptied ones to compact. The first of them
// is layer lo of the stack.
func (f *folder) foldGeneration(layers []entry, lo int) error {
	waited, err := f.punch(layers)
	if err != nil || len(layers) == 1 {
		return err
	}
	f.prune(layers)
	target, ok := f.chooseTarget(layers, waited)
	if l := &layers[target]; !ok || l.flags&flagUnpunched != 0 && !l.present.empty() {
		f.unfinished = true
	}
	if !ok {
		return nil
	}
	if err := f.gather(layers, target); err != nil {
		return err
	}
	top := layerID{f.c.id, layers[len(layers)-1].birth}
	merged := layers[target]
	merged.birth = top.birth
	merged.present, merged.holes = f.c.entry.changes(lo, lo+len(layers))
	for i := range layers {
		if id := (layerID{f.c.id, layers[i].birth}); id != top {
			f.d.suspects.copySlots(id, top, layers[i].present)
			f.d.suspects.forgetLayer(id)
		}
		layers[i].present, layers[i].holes = slotSet{}, slotSet{}
	}
	layers[target], f.changed = merged, true
	return nil
}

// punch frees the slots that an earlier pass has pruned, and reports whether there were any.
func (f *folder) punch(layers []entry) (found bool, err error) {
	for i := range layers {
		l := &layers[i]
		if l.flags&flagUnpunched == 0 {
			continue
		}
		for lo, hi := range slotRange(0, chunkBlocks(f.c.id.Chunk)).without(l.present).runs {
			if err := f.d.punch(&chunk{entry: *l}, lo, hi); err != nil {
				return false, err
			}
		}
		l.flags &^= flagUnpunched
		found, f.changed = true, true
	}
	return found, nil
}

func (f *folder) prune(layers []entry) {
	var covered slotSet
	for i := len(layers) - 1; i >= 0; i-- {
		l := &layers[i]
		if hidden := l.present.and(covered); !hidden.empty() {
			l.present = l.present.without(hidden)
			l.flags |= flagUnpunched
			f.prunedBlocks += uint64(hidden.count())
			f.changed = true
		}
		covered = covered.or(l.cover())
	}
}

// chooseTarget returns the layer whose window takes the generation's blocks, or false if the fold must wait. A stack
// that has waited once takes a more expensive target, because writes may keep hiding slots of the cheapest one.
func (f *folder) chooseTarget(layers []entry, waited bool) (target int, ok bool) {
	total, fullest, usable := 0, 0, -1
	for i := range layers {
		n := layers[i].present.count()
		total += n
		if n > layers[fullest].present.count() {
			fullest = i
		}
		if n > 0 && layers[i].flags&flagUnpunched == 0 && (usable < 0 || n > layers[usable].present.count()) {
			usable = i
		}
	}
	if layers[fullest].present.count() == total {
		return fullest, true
	}
	if usable < 0 {
		return 0, false
	}
	copies := total - layers[usable].present.count()
	cheap := usable == fullest || copies <= foldAtOnce
	return usable, (cheap || waited) && f.copiedBytes+int64(copies)*blockSize <= f.roomBytes
}

// gather copies the blocks of the other layers into the target's window. Each keeps its checksum entry, so a damaged
// block stays damaged.
func (f *folder) gather(layers []entry, target int) error {
	var to *chunk
	for i := range layers {
		if i == target || layers[i].present.empty() {
			continue
		}
		from, err := f.d.openLayer(f.c.id, &layers[i])
		if err == nil && to == nil {
			to, err = f.d.openLayer(f.c.id, &layers[target])
		}
		if err != nil {
			return err
		}
		for lo, hi := range from.entry.present.runs {
			if err := f.copyRun(from, to, lo, hi); err != nil {
				return err
			}
		}
	}
	if to == nil {
		return nil
	}
	return f.d.writeSums(to, 0, chunkBlocks(f.c.id.Chunk))
}

func (f *folder) copyRun(from, to *chunk, lo, hi int) error {
	v := view{p: piece{id: from.id, lo: lo, hi: hi}, data: pagemem.Make((hi - lo) * blockSize)}
	if err := v.readSparse(f.d, extent{from.entry.win, lo, hi}); err != nil {
		return err
	}
	for slot := lo; slot < hi; slot++ {
		to.setSum(slot, sumAt(from.sums, slot)) // a block that the disk could not read no longer fits
	}
	f.copiedBytes += int64(len(v.data))
	return f.d.writeData(to, lo, [][]byte{v.data})
}
