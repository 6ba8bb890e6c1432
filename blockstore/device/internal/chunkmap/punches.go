package chunkmap

import (
	"maps"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
)

// latePunchesMax bounds the chunks with late punches. They keep at most this many MiB of the host's disk in use.
const latePunchesMax = 128

// latePunches lists the trimmed blocks whose space the host has not got back yet. A punch is slow, and the removal of a
// tree trims the blocks of an inode chunk a few at a time. So punches wait for the next checkpoint. By then neighbouring
// blocks form one run, or the whole chunk is gone and needs no punch.
//
// The data of an absent block is never read, and a crash loses no punch, because the redo repeats the trims. Only Apply
// and Checkpoint use the list, and they never run at the same time.
type latePunches map[blockstore.ChunkID]geom.SlotSet

// punchSoon frees the space of the slots [lo, hi), which have just been trimmed.
func (m *Map) punchSoon(c *chunk, lo, hi int) error {
	slots, listed := m.punches[c.Chunk]
	if len(c.entry.below) > 0 || !listed && len(m.punches) >= latePunchesMax {
		return m.windows.Punch(c.entry.Win, lo, hi)
	}
	if m.punches == nil {
		m.punches = latePunches{}
	}
	m.punches[c.Chunk] = slots.Or(geom.SlotRange(lo, hi))
	return nil
}

// smallReusesMax bounds the small spares that one checkpoint punches, since Apply waits for that. A further small chunk
// keeps the space of its spare, which is at most 64 KiB. There are no more large spares than this.
const smallReusesMax = 1024

// windowForApply is ensureWindow with a late punch of a spare. Without it, a chunk that does not fill the spare would
// keep the space of the former blocks for as long as it lives.
func (m *Map) windowForApply(c *chunk) (fresh bool, err error) {
	hadWindow := c.entry.Win != window.None
	fresh, err = c.ensureWindow()
	if hadWindow || fresh || err != nil {
		return fresh, err
	}
	if m.reused == nil {
		m.reused = latePunches{}
	}
	if c.entry.Win.Class() == window.Large || len(m.reused) < smallReusesMax {
		m.reused[c.Chunk] = geom.SlotRange(0, int(c.entry.Win.Class().Blocks()))
	}
	return false, nil
}

// punchLate does the late punches of a locked chunk. It leaves out the blocks that have been written again.
func (m *Map) punchLate(c *chunk) error {
	slots := m.punches[c.Chunk].Or(m.reused[c.Chunk])
	delete(m.punches, c.Chunk)
	delete(m.reused, c.Chunk)
	if slots.Empty() || c.entry.Win == window.None || len(c.entry.below) > 0 {
		return nil
	}
	if err := m.load(c); err != nil {
		return err
	}
	for lo, hi := range slots.Without(c.entry.Present).Runs {
		if err := m.windows.Punch(c.entry.Win, lo, hi); err != nil {
			return err
		}
	}
	return nil
}

// PunchAll does all late punches.
func (m *Map) PunchAll() error {
	trimmed := slices.Collect(maps.Keys(m.punches))
	for _, id := range slices.AppendSeq(trimmed, maps.Keys(m.reused)) {
		c, err := m.lockEntry(id)
		if err != nil {
			return err
		}
		err = m.punchLate(c)
		m.unlock(c)
		if err != nil {
			return err
		}
	}
	return nil
}
