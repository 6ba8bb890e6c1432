package sim

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	pooldisk "dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// summaryBytes precede the slots of a copy. This file has the format from docs/internals/formats.md.
const summaryBytes = slot.PerSegment * 32

func slotBytes(shard slot.Shard) int64 { return int64(shard.SlotBlocks()) * slot.BlockSize }

// slotAt returns the slot at an offset of a copy, and the block in that slot. Block 0 is the head.
func slotAt(shard slot.Shard, off int64) (n, block int) {
	off -= summaryBytes
	return int(off / slotBytes(shard)), int(off % slotBytes(shard) / slot.BlockSize)
}

func suffixOf(shard slot.Shard) string {
	if shard == slot.Whole {
		return ".copy"
	}
	return fmt.Sprintf(".k%d.%d.shard", shard.Width(), shard.Index())
}

func parseCopyName(name string) (part slot.Part, id slot.Stamp, isCopy bool) {
	for part.Shard = range slot.Shards() {
		if stem, found := strings.CutSuffix(name, suffixOf(part.Shard)); found {
			_, err := fmt.Sscanf(stem, "%x-%d-%d", &part.Segment, &id.Timeline, &id.Index)
			return part, id, err == nil
		}
	}
	return part, id, false
}

// hasSynced reports whether a slot's head would survive any loss of power.
func (d *poolDisk) hasSynced(part slot.Part, n int) bool {
	return d.HasSynced(part.Segment.String(), suffixOf(part.Shard), summaryBytes+int64(n)*slotBytes(part.Shard))
}

// auditedDir shows the audit what a node writes and deletes.
type auditedDir struct {
	pooldisk.Dir
	disk *poolDisk
}

func (d auditedDir) Open(name string, create bool) (pooldisk.File, error) {
	f, err := d.Dir.Open(name, create)
	part, _, isCopy := parseCopyName(name)
	if err != nil || !isCopy {
		return f, err
	}
	return auditedCopy{f, d.disk, part}, nil
}

// Used shows the audit each order to discard. A node measures the copy before it reports the order as done, and erases
// the copy later.
func (d auditedDir) Used(name string) (uint64, error) {
	d.disk.audit.observe()
	return d.Dir.Used(name)
}

func (d auditedDir) Remove(name string) error {
	if part, id, isCopy := parseCopyName(name); isCopy && !d.disk.Off() {
		d.disk.audit.checkDeletion(d.disk, part, id)
	}
	return d.Dir.Remove(name)
}

// checkDeletion checks that a committed order names the copy's shard, and its id or a later one.
func (a *audit) checkDeletion(d *poolDisk, part slot.Part, id slot.Stamp) {
	listed, _ := a.find(d)
	a.mu.Lock()
	defer a.mu.Unlock()
	isOrdered := func(shard slot.Shard) bool {
		return a.discards[table.CopyName{Disk: listed.ID, Segment: part.Segment, Shard: shard}].Compare(id) >= 0
	}
	hasOtherOrder := func(shard slot.Shard) bool {
		_, found := a.discards[table.CopyName{Disk: listed.ID, Segment: part.Segment, Shard: shard}]
		return found && shard != part.Shard
	}
	switch {
	case isOrdered(part.Shard):
	case slices.ContainsFunc(slices.Collect(slot.Shards()), hasOtherOrder):
		a.p.w.fail("parity rule 4: %v deletes %v, but the committed order is for another shard", d, part)
	default:
		a.p.w.fail("rule 4: %v deletes %v without a committed order", d, part)
	}
}

type auditedCopy struct {
	pooldisk.File
	disk *poolDisk
	part slot.Part
}

func (c auditedCopy) WriteAt(p []byte, off int64) error {
	if w := c.disk.audit.p.w; off >= summaryBytes && w.ok() {
		if err := c.checkBlocks(p, off); err != nil {
			w.fail("%v, on %v", err, c.disk)
		}
	}
	return c.File.WriteAt(p, off)
}

func (c auditedCopy) checkBlocks(p []byte, off int64) (err error) {
	contents := c.disk.audit.contents
	for at := 0; at < len(p) && err == nil; at += slot.BlockSize {
		data := p[at:][:slot.BlockSize]
		if n, block := slotAt(c.part.Shard, off+int64(at)); block == 0 {
			c.disk.lastHead.Store(new(slices.Clone(data)))
			err = contents.addHead(c.part, n, data)
		} else {
			err = contents.addRow(c.part, n, block-1, data)
		}
	}
	return err
}

func (c auditedCopy) Punch(off, n int64) error {
	a := c.disk.audit
	first, _ := slotAt(c.part.Shard, off)
	last, _ := slotAt(c.part.Shard, off+n-1)
	s := a.observe().Segment(c.part.Segment)
	inUse := s != nil && slot.Range(max(0, first), last+1).Minus(s.Free) != ""
	if inUse && !c.isGap(off, n) && !c.isHoleOfShard(off, n) {
		a.p.w.fail("rule 4: %v punches slots %d to %d of %v, which are not all free", c.disk, first, last, c.part)
	}
	return c.File.Punch(off, n)
}

// isGap reports whether a range has only absent rows of one slot.
func (c auditedCopy) isGap(off, n int64) bool {
	first, firstBlock := slotAt(c.part.Shard, off)
	last, lastBlock := slotAt(c.part.Shard, off+n-1)
	inRowsOfOneSlot := first == last && firstBlock > 0
	return inRowsOfOneSlot && c.disk.audit.contents.areAbsent(c.part, first, firstBlock-1, lastBlock-1)
}

func isZero(data []byte) bool { return len(bytes.TrimLeft(data, "\x00")) == 0 }

// isHoleOfShard reports whether a range of a shard holds only zeros. A scrub punches such ranges if the shard is larger
// than the table's estimate, as parity of scattered blocks is.
func (c auditedCopy) isHoleOfShard(off, n int64) bool {
	if c.part.Shard == slot.Whole {
		return false
	}
	data := make([]byte, n)
	return c.ReadAt(data, off) == nil && isZero(data)
}
