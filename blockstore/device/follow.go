package device

import (
	"dfs/blockstore"
	"dfs/wal"
)

// Follow keeps what a catch-up has copied so far current: it redoes rec in the chunks up to upTo whose last index is below index. The others are still to
// be copied, or were copied with rec in them; a redo would take these back, and after a crash their last index would not tell. It is a change like
// PutChunk's. After an error the device is dead.
func (d *Device) Follow(index uint64, rec *wal.Record, upTo blockstore.ChunkID) error {
	return d.catchUp(func() error {
		if err := checkRecord(rec); err != nil {
			return err
		}
		l := lacking{d: d, index: index, upTo: upTo}
		part := wal.Record{Trims: l.spans(rec.Trims), Zeros: l.spans(rec.Zeros), Ranges: l.ranges(rec.Ranges)}
		if l.err != nil {
			return l.err
		}
		return d.apply(index, &part)
	})
}

// lacking picks the changes of a record that Follow redoes.
type lacking struct {
	d     *Device
	index uint64
	upTo  blockstore.ChunkID
	err   error // of the map
}

func (l *lacking) ranges(all []wal.Range) (out []wal.Range) {
	var at blockstore.ChunkID
	lacks := false
	for i, r := range all {
		if id := chunkOf(r.VDisk, r.Block); i == 0 || id != at {
			e, found, err := l.d.lookup(id)
			if err != nil {
				l.err = err
			}
			at, lacks = id, !less(l.upTo, id) && (!found || e.last < l.index)
		}
		if lacks {
			out = append(out, r)
		}
	}
	return out
}

func (l *lacking) spans(all []wal.Span) (out []wal.Span) {
	for _, s := range all {
		if s.Count == 0 || less(l.upTo, chunkOf(s.VDisk, s.Block)) {
			continue
		}
		lo, hi := chunkSpan(s)
		if s.VDisk == l.upTo.VDisk {
			hi = min(hi, l.upTo.Chunk)
		}
		for _, gap := range append(l.holding(s.VDisk, lo, hi), hi+1) {
			if lo < gap {
				out = append(out, spanWithin(s, lo, gap-1))
			}
			lo = gap + 1
		}
	}
	return out
}

// holding lists those of the chunks lo to hi that hold the record.
func (l *lacking) holding(vdisk, lo, hi uint64) (chunks []uint64) {
	for lo <= hi {
		page, err := l.d.list(blockstore.ChunkID{VDisk: vdisk, Chunk: lo}, blockstore.ChunkID{VDisk: vdisk, Chunk: hi}, listPage)
		if err != nil {
			l.err = err
		}
		for _, c := range page {
			if lo = c.id.Chunk + 1; c.e.last >= l.index {
				chunks = append(chunks, c.id.Chunk)
			}
		}
		if len(page) < listPage {
			break
		}
	}
	return chunks
}

// spanWithin is the part of s in the chunks lo to hi, both of which it meets.
func spanWithin(s wal.Span, lo, hi uint64) wal.Span {
	first := max(s.Block, chunkFirst(lo))
	last := min(s.Block+s.Count-1, chunkFirst(hi)+uint64(chunkBlocks(hi)-1))
	return wal.Span{VDisk: s.VDisk, Block: first, Count: last - first + 1}
}
