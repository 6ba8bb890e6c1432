package chunkmap

import (
	"cmp"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/wal"
)

// lacking picks the changes of a record that Follow redoes.
type lacking struct {
	m     *Map
	index uint64
	done  func(blockstore.ChunkID) bool
	err   error // of the map
}

func (l *lacking) lacks(id blockstore.ChunkID) bool {
	if !l.done(id) {
		return false
	}
	e, found, err := l.m.Lookup(id)
	l.err = cmp.Or(l.err, err)
	return !found || e.Last < l.index
}

func (l *lacking) ranges(all []wal.Range) (out []wal.Range) {
	var at blockstore.ChunkID
	lacks := false
	for i, r := range all {
		if id := geom.ChunkOf(r.VDisk, r.Block); i == 0 || id != at {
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
		for n, last := geom.ChunkSpan(s); s.Count > 0 && n <= last; n++ {
			out = l.appendPiece(out, geom.PieceIn(s, n))
		}
	}
	return out
}

func (l *lacking) trims(all []wal.Span) (out []wal.Span) {
	for _, s := range all {
		err := l.m.eachPiece(s, func(p geom.Piece) error {
			out = l.appendPiece(out, p)
			return nil
		})
		l.err = cmp.Or(l.err, err)
	}
	return out
}

func (l *lacking) appendPiece(out []wal.Span, p geom.Piece) []wal.Span {
	if !l.lacks(p.ID) {
		return out
	}
	return append(out, wal.Span{VDisk: p.ID.VDisk, Block: geom.ChunkFirst(p.ID.Chunk) + uint64(p.Lo), Count: uint64(p.Hi - p.Lo)})
}

// Follow is Apply for the chunks that are done and whose last index is below index.
func (m *Map) Follow(index uint64, rec *wal.Record, done func(blockstore.ChunkID) bool) error {
	l := lacking{m: m, index: index, done: done}
	part := wal.Record{Trims: l.trims(rec.Trims), Zeros: l.zeros(rec.Zeros), Ranges: l.ranges(rec.Ranges)}
	if l.err != nil {
		return l.err
	}
	return m.Apply(index, &part)
}
