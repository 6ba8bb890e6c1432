package device

import (
	"cmp"

	"dfs/blockstore"
	"dfs/wal"
)

// Follow keeps what a catch-up has copied so far current: it redoes rec in the chunks that are done, be they absent, and whose last index is below index. The others are still to
// be copied, or were copied with rec in them; a redo would take these back, and after a crash their last index would not tell. It is a change like
// PutChunk's. After an error the device is dead.
func (d *Device) Follow(index uint64, rec *wal.Record, done func(blockstore.ChunkID) bool) error {
	return d.catchUp(func() error {
		if err := checkRecord(rec); err != nil {
			return err
		}
		l := lacking{d: d, index: index, done: done}
		part := wal.Record{Trims: l.trims(rec.Trims), Zeros: l.zeros(rec.Zeros), Ranges: l.ranges(rec.Ranges)}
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
	done  func(blockstore.ChunkID) bool
	err   error // of the map
}

func (l *lacking) lacks(id blockstore.ChunkID) bool {
	if !l.done(id) {
		return false
	}
	e, found, err := l.d.lookup(id)
	l.err = cmp.Or(l.err, err)
	return !found || e.last < l.index
}

func (l *lacking) ranges(all []wal.Range) (out []wal.Range) {
	var at blockstore.ChunkID
	lacks := false
	for i, r := range all {
		if id := chunkOf(r.VDisk, r.Block); i == 0 || id != at {
			at, lacks = id, l.lacks(id)
		}
		if lacks {
			out = append(out, r)
		}
	}
	return out
}

func (l *lacking) zeros(all []wal.Span) (out []wal.Span) {
	for _, s := range all {
		for n, last := chunkSpan(s); s.Count > 0 && n <= last; n++ {
			out = l.appendPiece(out, pieceIn(s, n))
		}
	}
	return out
}

func (l *lacking) trims(all []wal.Span) (out []wal.Span) {
	for _, s := range all {
		err := l.d.eachPiece(s, func(p piece) error {
			out = l.appendPiece(out, p)
			return nil
		})
		l.err = cmp.Or(l.err, err)
	}
	return out
}

func (l *lacking) appendPiece(out []wal.Span, p piece) []wal.Span {
	if !l.lacks(p.id) {
		return out
	}
	return append(out, wal.Span{VDisk: p.id.VDisk, Block: chunkFirst(p.id.Chunk) + uint64(p.lo), Count: uint64(p.hi - p.lo)})
}
