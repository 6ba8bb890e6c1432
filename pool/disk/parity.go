package disk

import (
	"context"

	"dfs/pool/slot"
)

// Comparison is the result of CompareParity.
type Comparison int

// The results.
const (
	ParitySkipped  Comparison = iota // the copy does not hold the slot, or its head is unreadable or describes other blocks
	ParityRight                      // the summary records that
	ParityReplaced                   // the slot now waits for a Sync
)

// Uncompared returns the held slots whose parity CompareParity has not found right since they were written. A crash may
// lose its last results.
func (d *Disk) Uncompared(ctx context.Context, part slot.Part) (slot.Set, error) {
	var slots slot.Set
	err := d.withContents(ctx, part, func(c *copyFile) error {
		slots = c.held.Minus(c.compared)
		return nil
	})
	if err != nil {
		return "", err
	}
	return slots, nil
}

// CompareParity compares a stored slot of parity with the right one, and replaces it if they differ. It reads only the
// head, because Verify compares the rows with that. The arguments are as for Write.
func (d *Disk) CompareParity(ctx context.Context, head slot.Head, image []byte) (Comparison, error) {
	right, result := d.encode(head, image), ParitySkipped
	err := d.withContents(ctx, head.Part(), func(c *copyFile) error {
		stored, n := d.newBuffer(), right.Slot
		defer stored.release()
		if !c.held.Has(n) || stored.read(c.file(), c.part, n, 0) != nil || !stored.SameSlot(&right.Head) {
			return nil
		}
		if stored.ParitySums == right.ParitySums {
			result = ParityRight
			c.markCompared(stored.Info)
			return nil
		}
		result = ParityReplaced
		c.markDamaged(n)
		c.writeSummary()
		return c.store(right)
	})
	if err != nil {
		return ParitySkipped, err
	}
	return result, nil
}

// markCompared needs lock.
func (c *copyFile) markCompared(info slot.Info) {
	if !c.compared.Has(info.Slot) {
		c.compared = c.compared.Union(slot.SetOf(info.Slot))
		c.unwritten[info.Slot] = entry{info, stateCompared}
	}
}
