package disk

import (
	"time"

	"dfs/pool/slot"
)

const (
	// countLagMax is how long after a change st_blocks may still move. ZFS needs 5 s by default, and is often tuned to more.
	countLagMax = 5 * time.Minute
	// The pause between two recounts of a copy is 1/recountBackoff of the time since its change.
	recountBackoff = 8
)

// recount schedules the further reads of a changed copy's st_blocks.
type recount struct{ changed, due time.Time }

// setCopy records a copy, and ends its allocation. The zero storedCopy removes the record.
func (d *Disk) setCopy(part slot.Part, c storedCopy) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.status.FreeBytes += d.room.allocated[part]
	delete(d.room.allocated, part)
	d.storeCopy(part, c)
	d.room.recounts[part] = recount{changed: time.Now()}
}

// storeCopy needs mu. It takes a copy's growth from the free space, so the disk's size stays the same whenever the file
// system counts a write. Freed space waits for measure.
func (d *Disk) storeCopy(part slot.Part, c storedCopy) {
	old := d.copies[part]
	d.status.FreeBytes = minus(d.status.FreeBytes, minus(c.usedBytes, old.usedBytes))
	d.status.UsedBytes += c.usedBytes - old.usedBytes
	d.copies[part] = c
	if c == (storedCopy{}) {
		delete(d.copies, part)
	}
}

// recount reads st_blocks of the copies that have changed lately. Without that, a write that the file system counts late
// would leave the free space and never reach the used space, so the disk would seem to shrink.
func (d *Disk) recount() {
	for part, before := range d.dueRecounts() {
		used, err := d.dir.Used(copyName(part, before.id))
		d.mu.Lock()
		_, isWritten := d.room.allocated[part]
		if err == nil && !isWritten && d.copies[part] == before { // otherwise setCopy has the newer figure
			d.storeCopy(part, storedCopy{before.id, used})
		}
		d.mu.Unlock()
	}
}

// dueRecounts returns the copies to count now, and schedules their next recounts.
func (d *Disk) dueRecounts() map[slot.Part]storedCopy {
	d.mu.Lock()
	defer d.mu.Unlock()
	now, due := time.Now(), map[slot.Part]storedCopy{}
	for part, r := range d.room.recounts {
		if now.Before(r.due) {
			continue
		}
		c, exists := d.copies[part]
		if exists {
			due[part] = c
		}
		if age := now.Sub(r.changed); exists && age < countLagMax {
			d.room.recounts[part] = recount{changed: r.changed, due: now.Add(age / recountBackoff)}
		} else {
			delete(d.room.recounts, part)
		}
	}
	return due
}
