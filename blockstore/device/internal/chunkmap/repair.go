package chunkmap

import (
	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/wal"
)

// Repair replaces the version of a block that bad.View reads now. Folds may have moved it since it was found.
func (m *Map) Repair(bad blockstore.BadBlock, data []byte, present bool) (done bool, err error) {
	p := geom.PieceAt(bad.Addr)
	c, err := m.lock(p.ID)
	if err != nil {
		return false, err
	}
	defer m.unlock(c)
	slot := p.Lo
	i := c.entry.provider(c.entry.seenBy(bad.View), slot)
	if i < 0 || !m.snapshots.Load().has(bad.View) {
		return false, nil
	}
	l := c
	if i < len(c.entry.below) {
		if l, err = m.openLayer(c.Chunk, &c.entry.below[i]); err != nil {
			return false, err
		}
	}
	// A snapshot and a write may have moved the block to a new layer since it was found. Check data against that layer.
	bad.Layer = l.entry.Birth
	changed := bad.View == blockstore.Live && c.entry.Last != bad.LastIndex // data may be from before the change
	if changed && (!present || window.SumAt(l.Sums, slot) != bad.Sum || !m.windows.Suspects.Fits(bad, data)) {
		return false, nil
	}
	if good, err := l.IsGood(slot); good || err != nil {
		return false, err
	}
	m.windows.Suspects.Forget(l.Layer(), slot)
	c.inherited.sums = nil
	c.ForgetImages() // an image may be of the bad content
	if !present {
		return true, m.removeBlock(c, l, i, slot)
	}
	return true, l.Replace(slot, data)
}

// removeBlock trims one slot in layer i of c, for which l stands.
func (m *Map) removeBlock(c, l *chunk, i, slot int) error {
	layers := c.entry.Layers()
	layers[i].Present.Remove(slot)
	if c.entry.provider(i, slot) >= 0 {
		layers[i].holes.Add(slot)
	}
	if !layers[i].Present.Empty() {
		l.Trim(slot, slot+1)
		if err := l.WriteSums(slot, slot+1); err != nil {
			return err
		}
		if err := m.windows.Punch(l.entry.Win, slot, slot+1); err != nil {
			return err
		}
	}
	kept, freed := compact(layers)
	m.replaceStack(c, kept, freed)
	return nil
}

// ScrubStack reads every block of a chunk that some view contains from the disk itself, and returns the bad ones. It
// locks the chunk for one era at a time.
func (m *Map) ScrubStack(id blockstore.ChunkID) (bad []blockstore.BadBlock, err error) {
	buf := chunkBuffers.Get().(*chunkBuffer)
	defer chunkBuffers.Put(buf)
	for birth := uint64(0); ; {
		c, err := m.lockShared(id)
		if err != nil {
			return nil, err
		}
		lo, hi := c.entry.nextEra(m.snapshots.Load(), c.entry.bornBefore(birth))
		v := buf.viewOf(id)
		v.Medium = true
		err = v.readLayers(m, c, lo, hi)
		m.unlockShared(c)
		if err != nil {
			return nil, err
		}
		if bad = append(bad, v.check()...); hi == v.stack.Depth() {
			return bad, nil
		}
		birth = v.stack.Layer(hi).Birth
	}
}

// Suspects reads up to max remembered suspects, and returns those that are still bad.
func (m *Map) Suspects(max int) ([]blockstore.BadBlock, error) {
	type place struct {
		wal.Addr
		view blockstore.View
	}
	at, set := map[place]bool{}, m.snapshots.Load()
	m.windows.Suspects.Each(func(a wal.Addr, birth uint64) {
		if len(at) < max {
			at[place{a, set.oldestSeeing(birth)}] = true
		}
	})
	var bad []blockstore.BadBlock
	var dst [blockSize]byte
	for a := range at {
		v := view{Piece: geom.PieceAt(a.Addr), Data: dst[:]}
		if err := v.read(m, a.view); err != nil {
			return nil, err
		}
		if v.snapshots.has(a.view) {
			bad = append(bad, v.check()...)
		}
	}
	return bad, nil
}
