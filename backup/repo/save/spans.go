package save

import (
	"cmp"
	"slices"
	"sync"

	"dfs/blockstore"
	"dfs/wal"
)

// skipList collects the spans that the cluster cannot read. It is safe for concurrent use.
type skipList struct {
	mu    sync.Mutex
	spans []wal.Span
}

func (l *skipList) add(spans ...wal.Span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spans = append(l.spans, spans...)
}

func (l *skipList) joined() []wal.Span {
	l.mu.Lock()
	defer l.mu.Unlock()
	return join(l.spans)
}

// join sorts spans, and returns their union.
func join(spans []wal.Span) (union []wal.Span) {
	slices.SortFunc(spans, func(a, b wal.Span) int {
		return cmp.Or(cmp.Compare(a.VDisk, b.VDisk), cmp.Compare(a.Block, b.Block))
	})
	for _, s := range spans {
		if len(union) > 0 {
			if last := &union[len(union)-1]; last.VDisk == s.VDisk && s.Block <= last.Block+last.Count {
				last.Count = max(last.Count, s.Block+s.Count-last.Block)
				continue
			}
		}
		union = append(union, s)
	}
	return union
}

func chunksOf(s wal.Span) (first, last blockstore.ChunkID) {
	return blockstore.ChunkOf(wal.Addr{VDisk: s.VDisk, Block: s.Block}),
		blockstore.ChunkOf(wal.Addr{VDisk: s.VDisk, Block: s.Block + s.Count - 1})
}

// wholeChunks widens spans to the unit in which changes are listed.
func wholeChunks(spans []wal.Span) []wal.Span {
	var wide []wal.Span
	for _, s := range spans {
		first, last := chunksOf(s)
		s.Block = first.Span().Block
		s.Count = last.Span().Block + last.Span().Count - s.Block
		wide = append(wide, s)
	}
	return join(wide)
}

func chunkBefore(id blockstore.ChunkID) *blockstore.ChunkID {
	if id.Chunk == 0 {
		return new(blockstore.ChunkOf(wal.Addr{VDisk: id.VDisk - 1, Block: wal.BlocksMax - 1}))
	}
	id.Chunk--
	return &id
}
