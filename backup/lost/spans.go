package lost

import (
	"iter"
	"sort"

	"dfs/pool/slot"
	"dfs/wal"
)

// spans is a set of blocks of one file. The spans ascend and do not overlap.
type spans []wal.Span

func endOf(s wal.Span) uint64 { return s.Block + s.Count }

func between(ino, first, end uint64) wal.Span {
	return wal.Span{VDisk: ino, Block: first, Count: end - min(first, end)}
}

// add takes a span that lies behind the others.
func (set *spans) add(s wal.Span) {
	switch last := len(*set) - 1; {
	case s.Count == 0:
	case last >= 0 && endOf((*set)[last]) == s.Block:
		(*set)[last].Count += s.Count
	default:
		*set = append(*set, s)
	}
}

func (set spans) count() (blocks uint64) {
	for _, s := range set {
		blocks += s.Count
	}
	return blocks
}

// split cuts s at the borders of the set, and yields whether each part is inside.
func (set spans) split(s wal.Span) iter.Seq2[wal.Span, bool] {
	return func(yield func(wal.Span, bool) bool) {
		rest := set[sort.Search(len(set), func(i int) bool { return endOf(set[i]) > s.Block }):]
		for first := s.Block; first < endOf(s); {
			end, inside := endOf(s), len(rest) > 0 && rest[0].Block <= first
			if inside {
				end = min(end, endOf(rest[0]))
				rest = rest[1:]
			} else if len(rest) > 0 {
				end = min(end, rest[0].Block)
			}
			if end > first && !yield(between(s.VDisk, first, end), inside) {
				return
			}
			first = end
		}
	}
}

// within returns the blocks of the set that are in s.
func (set spans) within(s wal.Span) (common spans) {
	for part, inside := range set.split(s) {
		if inside {
			common.add(part)
		}
	}
	return common
}

// piecesOf cuts s at the borders of the pool's pieces.
func piecesOf(s wal.Span) iter.Seq[wal.Span] {
	return func(yield func(wal.Span) bool) {
		for first := s.Block; first < endOf(s); {
			end := min(endOf(s), (first/slot.PieceBlocks+1)*slot.PieceBlocks)
			if !yield(between(s.VDisk, first, end)) {
				return
			}
			first = end
		}
	}
}
