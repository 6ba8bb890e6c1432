package chunkmap

import (
	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
)

// Records change only the top layer of a stack. So a chunk in memory has checksums, late blocks and runs behind for
// that layer alone. The functions of this file replace the top layer or the whole stack. They need the chunk's lock.

// lockEntry pins id and locks it with its entry loaded and nothing behind. Its checksums may not be loaded.
func (m *Map) lockEntry(id blockstore.ChunkID) (*chunk, error) {
	c := m.cache.pin(id)
	c.Mu.Lock()
	err := c.AwaitSlots(0, geom.LargeBlocks) // the window may go to another chunk
	if err == nil {
		err = m.loadEntry(c)
	}
	if err != nil {
		m.unlock(c)
		return nil, err
	}
	return c, nil
}

// setStack makes e the chunk's entry, and invalidates what was cached for the previous one. Nothing is late or behind.
func (m *Map) setStack(c *chunk, e Entry) {
	c.entry, c.known, c.counted = e, true, e.cover()
	c.inherited.sums = nil
	c.Reset(e.Win, e.Birth)
	m.cache.weigh(c)
}

// openTop gives c a top layer that the record at index may change. It returns false if the record must be skipped:
// the stack was copied from a replica that was past a later snapshot, so its layers contain the record already.
func (m *Map) openTop(c *chunk, index uint64) (writable bool, err error) {
	if c.entry.Birth > index {
		m.setEntry(c, index)
		return false, nil
	}
	if era := m.snapshots.Load().era(); c.entry.Birth < era {
		if err = m.punchLate(c); err == nil {
			err = m.push(c, era)
		}
	}
	return err == nil, err
}

// push freezes the top layer of c and puts an empty one above it. The caller fills or drops that layer.
func (m *Map) push(c *chunk, birth uint64) error {
	if err := c.AwaitSlots(0, geom.LargeBlocks); err != nil {
		return err
	}
	if err := c.WriteLate(); err != nil {
		return err
	}
	m.setStack(c, c.entry.pushed(birth))
	return nil
}

// dropTop removes all blocks of the top layer, and the layer itself unless it has holes.
func (m *Map) dropTop(c *chunk, index uint64) {
	m.windows.Suspects.ForgetLayer(c.Layer())
	c.ForgetLate()
	e, freed := c.entry, c.entry.Win
	e.Win, e.Present, e.flags, e.Last = window.None, geom.SlotSet{}, 0, index
	m.hidden.changeTop(&e, c.counted)
	if e.holes.Empty() {
		e = stackOf(e.below, index)
	}
	m.setStack(c, e)
	m.publish(c, freed)
}

// DropChunk removes a chunk with all its layers, without a look at its checksums.
func (m *Map) DropChunk(id blockstore.ChunkID) error {
	c, err := m.lockEntry(id)
	if err != nil {
		return err
	}
	defer m.unlock(c)
	m.dropStack(c)
	return nil
}

func (m *Map) dropStack(c *chunk) {
	if !c.entry.exists() {
		return
	}
	var freed []window.ID
	for _, l := range c.entry.Layers() {
		m.windows.Suspects.ForgetLayer(window.LayerID{ChunkID: c.Chunk, Birth: l.Birth})
		freed = append(freed, l.Win)
	}
	c.ForgetLate()
	m.replaceStack(c, nil, freed)
}

// replaceStack gives c other layers and keeps its last index. Nothing is late or behind.
func (m *Map) replaceStack(c *chunk, layers []Entry, freed []window.ID) {
	e := stackOf(layers, c.entry.Last)
	m.hidden.addStack(&c.entry, -1)
	m.hidden.addStack(&e, 1)
	m.setStack(c, e)
	m.publish(c, freed...)
}

// setEntry notes that the record at index has changed the top layer of c.
func (m *Map) setEntry(c *chunk, index uint64) {
	c.entry.Last = index
	m.hidden.changeTop(&c.entry, c.counted)
	c.counted = c.entry.cover()
	m.publish(c)
}

// publish puts the chunk's entry into the delta, and the windows that it has given up into quarantine. They stay there
// until a checkpoint that does not name them is finished, because a restart would still look for the chunk in them.
func (m *Map) publish(c *chunk, freed ...window.ID) {
	m.mapMu.Lock()
	defer m.mapMu.Unlock()
	m.delta.Set(c.Chunk, c.entry)
	m.Touched.Note(c.Chunk.VDisk)
	for _, w := range freed {
		if w != window.None {
			m.freed = append(m.freed, w)
			m.quarantine.Add(int64(w.Class().Blocks()) * blockSize)
		}
	}
}
