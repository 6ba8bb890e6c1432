package device

import "dfs/blockstore"

// latePunchesMax bounds the chunks with late punches. They keep at most this many MiB of the host's disk in use.
const latePunchesMax = 128

// latePunches lists the trimmed blocks whose space the host has not got back yet. A punch is slow, and the removal of a
// tree trims the blocks of an inode chunk a few at a time. So punches wait for the next checkpoint. By then neighbouring
// blocks form one run, or the whole chunk is gone and needs no punch.
//
// The data of an absent block is never read, and a crash loses no punch, because the redo repeats the trims. Only Apply
// and Checkpoint use the list, and they never run at the same time.
type latePunches map[blockstore.ChunkID]slotSet

// punchSoon frees the space of the slots [lo, hi), which have just been trimmed.
func (d *Device) punchSoon(c *chunk, lo, hi int) error {
	slots, listed := d.punches[c.id]
	if len(c.entry.below) > 0 || !listed && len(d.punches) >= latePunchesMax {
		return d.punch(c, lo, hi)
	}
	if d.punches == nil {
		d.punches = latePunches{}
	}
	d.punches[c.id] = slots.or(slotRange(lo, hi))
	return nil
}

// punchLate does the late punches of a locked chunk. It leaves out the blocks that have been written again.
func (d *Device) punchLate(c *chunk) error {
	slots, listed := d.punches[c.id]
	delete(d.punches, c.id)
	if !listed || c.entry.win == noWindow || len(c.entry.below) > 0 {
		return nil
	}
	if err := d.load(c); err != nil {
		return err
	}
	for lo, hi := range slots.without(c.entry.present).runs {
		if err := d.punch(c, lo, hi); err != nil {
			return err
		}
	}
	return nil
}

// punchAll does all late punches.
func (d *Device) punchAll() error {
	for id := range d.punches {
		c, err := d.lockEntry(id)
		if err != nil {
			return err
		}
		err = d.punchLate(c)
		d.unlock(c)
		if err != nil {
			return err
		}
	}
	return nil
}
