package disk

import (
	"context"
	"maps"
	"slices"

	"dfs/pool/slot"
)

// frontierCopies is the number of newest copies whose slots Frontier looks at. Each costs a hard disk a seek, and the
// segments that take writes are nearly always the newest.
const frontierCopies = 16

// Frontier returns how far the disk's copies reach. It changes nothing, and leaves out what it cannot read.
func (d *Disk) Frontier(ctx context.Context) (slot.Frontier, error) {
	return d.frontierOf(ctx, d.Copies())
}

// MarkFile returns the name of an empty copy, which keeps the timeline of an old store's mark on the disk. So the right
// store is marked too when it returns, however little the old one has written. No segment has that id, so the file is an
// unlisted copy, and is discarded after the resume.
func MarkFile(marked slot.Timeline) slot.Part { return (slot.SegmentID(marked) << 32).Whole() }

// DataFrontier is Frontier without each MarkFile.
func (d *Disk) DataFrontier(ctx context.Context) (slot.Frontier, error) {
	ids := d.Copies()
	maps.DeleteFunc(ids, func(part slot.Part, _ slot.Stamp) bool { return part == MarkFile(part.Segment.Timeline()) })
	return d.frontierOf(ctx, ids)
}

func (d *Disk) frontierOf(ctx context.Context, ids map[slot.Part]slot.Stamp) (slot.Frontier, error) {
	f := slot.Frontier{Ends: map[slot.SegmentID]int{}}
	for part, id := range ids {
		f.Segment = max(f.Segment, part.Segment)
		if id.Compare(f.Stamp) > 0 {
			f.Stamp = id
		}
	}
	parts := slices.SortedFunc(maps.Keys(ids), slot.Part.Compare)
	for _, part := range parts[max(0, len(parts)-frontierCopies):] {
		var end int
		if err := d.run(ctx, func() error { end = d.endOf(part, ids[part]); return nil }); err != nil {
			return slot.Frontier{}, err
		}
		f.Ends[part.Segment] = max(f.Ends[part.Segment], end)
	}
	return f, nil
}

// endOf returns the slot that follows the last one that a copy holds.
func (d *Disk) endOf(part slot.Part, id slot.Stamp) int {
	file, err := d.dir.Open(copyName(part, id), false)
	if err != nil {
		return 0
	}
	reader := &CopyReader{part: part, file: file}
	defer func() { _ = reader.Close() }()     // nothing was written
	for last := range reader.heldBackward() { // after a power cut, each earlier slot may cost a seek
		return last.Slot + 1
	}
	return 0
}
