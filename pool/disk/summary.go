package disk

import (
	"context"
	"maps"
	"math/bits"
	"slices"

	"dfs/internal/base/errors"
	"dfs/pool/slot"
)

// unwrittenMax bounds the synced slots without an entry in the file, and so the reads after a crash.
const unwrittenMax = 256

// Held returns the synced slots of a copy, without those that were found damaged.
func (d *Disk) Held(ctx context.Context, part slot.Part) (slot.Set, error) {
	var held slot.Set
	if err := d.withContents(ctx, part, func(c *copyFile) error { held = c.held; return nil }); err != nil {
		return "", err
	}
	return held, nil
}

// Summary describes the slots that Held returns, in order.
func (d *Disk) Summary(ctx context.Context, part slot.Part) ([]slot.Info, error) {
	var list []slot.Info
	err := d.withContents(ctx, part, func(c *copyFile) error {
		list = c.heldInfos(c.readSummary())
		return nil
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// heldInfos needs lock. stored is the summary in the file.
func (c *copyFile) heldInfos(stored []byte) (list []slot.Info) {
	s := c.disk.newBuffer()
	defer s.release()
	for n := range c.held.All() {
		e, newer := c.unwritten[n]
		if !newer {
			e = decodeEntry(c.ref(n), stored[n*entryBytes:])
		}
		if e.state.isHeld() {
			list = append(list, e.Info)
		} else if s.read(c.file(), c.part, n, 0) == nil {
			list = append(list, s.Info)
		}
	}
	return list
}

func (c *copyFile) ref(n int) slot.Ref { return c.part.Ref(n) }

// readSummary returns the stored entries. An unreadable summary counts as empty.
func (c *copyFile) readSummary() []byte {
	b := make([]byte, summaryBytes)
	if c.disk.checkRead(c.file().ReadAt(b, 0)) != nil {
		clear(b)
	}
	return b
}

// load finds out what the copy holds, as the package comment describes. It needs lock.
func (c *copyFile) load() error {
	if err := c.openFile(); err != nil || c.loaded {
		return err
	}
	size, err := c.file().Size()
	if err != nil {
		return c.disk.checkWrite(err)
	}
	var held, compared, punched, unknown []int
	stored := c.readSummary()
	for n := range slot.PerSegment {
		e := decodeEntry(c.ref(n), stored[n*entryBytes:])
		rows := c.part.Shard.Rows(e.Mask)
		switch end := c.offset(n) + int64(1+bits.Len64(uint64(rows)))*slot.BlockSize; {
		case e.state == statePunched:
			punched = append(punched, n)
		case e.state.isHeld() && end <= size:
			held = append(held, n)
			if e.state == stateCompared {
				compared = append(compared, n)
			}
		case e.state.isHeld() || c.offset(n) < size:
			unknown = append(unknown, n)
		}
	}
	c.contents = contents{loaded: true, held: slot.SetOf(held...), punched: slot.SetOf(punched...),
		compared: slot.SetOf(compared...), unsynced: map[int]*slot.Info{}, unwritten: map[int]entry{}}
	c.probe(slot.SetOf(unknown...), stored)
	c.recordUse() // the figure from Open may lack the last writes before a restart
	return nil
}

// probe reads slots of which the summary says nothing, or which a truncation has cut off.
func (c *copyFile) probe(slots slot.Set, summary []byte) {
	s := c.disk.newBuffer()
	defer s.release()
	c.evict(slots) // after a failed write-back, the cache has pages that the disk lacks
	for n := range slots.All() {
		err := s.read(c.file(), c.part, n, 0)
		if err == nil {
			err = s.read(c.file(), c.part, n, slot.Full)
		}
		if err == nil {
			c.unsynced[n] = new(s.Info)
		} else if decodeEntry(c.ref(n), summary[n*entryBytes:]).state.isHeld() {
			c.setState(slot.SetOf(n), stateUnknown)
		} else if !errors.Is(err, errors.KindNotExist) {
			c.damaged = c.damaged.Union(slot.SetOf(n))
		}
	}
	if len(c.unsynced) > 0 {
		_ = c.syncLocked() // a failed disk still lists the other slots
	}
	c.writeSummary()
}

// setState records that the copy does not hold these slots. It needs lock.
func (c *copyFile) setState(slots slot.Set, state slotState) {
	c.held, c.damaged, c.punched = c.held.Minus(slots), c.damaged.Minus(slots), c.punched.Minus(slots)
	c.compared = c.compared.Minus(slots)
	if state == statePunched {
		c.punched = c.punched.Union(slots)
	}
	for n := range slots.All() {
		delete(c.unsynced, n)
		c.unwritten[n] = entry{slot.Info{Ref: c.ref(n)}, state}
	}
}

// writeSummary writes the new entries. An entry that a full disk refuses is recovered by the next load. It needs lock.
func (c *copyFile) writeSummary() {
	if len(c.unwritten) == 0 || c.disk.failure() != nil {
		return
	}
	entries := c.unwritten
	c.unwritten = map[int]entry{} // a write may find damage, which adds entries
	for from, to := range runs(slot.SetOf(slices.Collect(maps.Keys(entries))...)) {
		var b []byte
		for n := from; n < to; n++ {
			b = entries[n].appendTo(b)
		}
		_ = c.writeAt(b, int64(from)*entryBytes)
	}
}
