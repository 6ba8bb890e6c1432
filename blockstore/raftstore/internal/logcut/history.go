package logcut

import (
	"cmp"
	"maps"
	"slices"

	"dfs/blockstore/cutplan"
)

// terms maps the indexes of a log's entries to their terms. A hole has term 0.
type terms map[uint64]uint64

func (t terms) last() (last cutplan.Position) {
	for index, term := range t {
		if index > last.Index {
			last = cutplan.Position{Index: index, Term: term}
		}
	}
	return last
}

// completed returns target with the entries of logs that provably belong into its holes. Raft gives two proofs:
//
//   - Two logs that have the same term at an index are equal up to there.
//   - A log that has an entry of some term has all earlier entries of that term.
//
// So one entry whose term target has at the same index or later proves all entries before it in its log.
func completed(target terms, logs []terms) terms {
	var indexes []uint64
	for _, log := range logs {
		indexes = slices.AppendSeq(indexes, maps.Keys(log))
	}
	slices.Sort(indexes)
	result := maps.Clone(target)
	proven := make([]bool, len(logs))
	var laterTerm uint64 // of the nearest entry of result, from index on
	for _, index := range slices.Backward(slices.Compact(indexes)) {
		term := target[index]
		for i, log := range logs {
			if proven[i] {
				term = cmp.Or(term, log[index])
			}
		}
		laterTerm = cmp.Or(term, laterTerm)
		for i, log := range logs {
			if laterTerm != 0 && log[index] == laterTerm {
				proven[i] = true
				result[index] = laterTerm
			}
		}
	}
	return result
}

// history is the choice among logs that may contradict each other.
type history struct {
	kept   terms // without a hole from the checkpoint up to end
	end    uint64
	newest terms // of the log that would win an election, which has every committed entry that another has
}

// chooseHistory finds the longest run of entries after the checkpoint. It prefers the newest log. If that has a hole,
// the node's own log counts as far as the newest does not contradict it, as in any recovery. Another member's older
// log does not: its entries may have been replaced by those that the node's blocks already hold.
// The checkpoint's term is 0 if it is unknown.
func chooseHistory(own, others []terms, checkpoint cutplan.Position) history {
	logs := slices.Concat(own, others)
	slices.SortStableFunc(logs, func(a, b terms) int {
		x, y := a.last(), b.last()
		return cmp.Or(cmp.Compare(y.Term, x.Term), cmp.Compare(y.Index, x.Index))
	})
	h := history{end: checkpoint.Index}
	consider := func(log terms) {
		candidate := completed(log, logs)
		if differ(candidate[checkpoint.Index], checkpoint.Term) || log.last().Term < checkpoint.Term {
			return
		}
		if h.newest == nil {
			h.newest = candidate
			checkpoint.Term = cmp.Or(checkpoint.Term, candidate[checkpoint.Index])
		}
		if end := candidate.runEnd(checkpoint, h.newest); end > h.end {
			h.kept, h.end = candidate, end
		}
	}
	for _, log := range logs {
		if h.newest == nil {
			consider(log)
		}
	}
	for _, log := range own {
		consider(log)
	}
	return h
}

// runEnd returns the index before the first hole after start, or before the first entry that newest contradicts.
func (t terms) runEnd(start cutplan.Position, newest terms) uint64 {
	previous := max(start.Term, 1)
	for index := start.Index + 1; ; index++ {
		if t[index] < previous || differ(t[index], newest[index]) {
			return index - 1
		}
		previous = t[index]
	}
}

// differ reports whether two terms are both known and unequal.
func differ(a, b uint64) bool { return a != 0 && b != 0 && a != b }
