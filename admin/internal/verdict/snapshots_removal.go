package verdict

import (
	"slices"

	"dfs/internal/wire/snapshotpb"
)

// removal says for each snapshot, oldest first, whether it is removed.
type removal []bool

// removalCost is what a user loses with a snapshot.
type removalCost int

const (
	costsHistory removalCost = iota
	costsNothing             // it ends by itself, or with the next run of a backup job
)

func blocksOf(runs []*snapshotpb.Run) (blocks uint64) {
	for _, run := range runs {
		blocks += run.Blocks
	}
	return blocks
}

// contains reports whether the snapshot at a position has the blocks of a run.
func contains(position uint32, run *snapshotpb.Run) bool {
	return run.First <= position && position <= run.Last && !slices.Contains(run.Gaps, position)
}

// freed returns the runs that no remaining snapshot contains.
func (r removal) freed(runs []*snapshotpb.Run) []*snapshotpb.Run {
	return slices.DeleteFunc(slices.Clone(runs), func(run *snapshotpb.Run) bool {
		if valid := run.First <= run.Last && uint64(run.Last) < uint64(len(r)); !valid {
			return true
		}
		for i := run.First; i <= run.Last; i++ {
			if !r[i] && contains(i, run) {
				return true
			}
		}
		return false
	})
}

func (r removal) frees(runs []*snapshotpb.Run) uint64 { return blocksOf(r.freed(runs)) }

// chooseRemoval returns snapshots without which the others hold at most target blocks. None of them can be spared.
//
// Shared blocks are freed only with their last snapshot, so no choice by the gain of single removals works. The search
// begins with all snapshots removed, and spares the one that holds least for as long as the target allows.
func chooseRemoval(runs []*snapshotpb.Run, costs []removalCost, target uint64) removal {
	removed := removal(slices.Repeat([]bool{true}, len(costs)))
	runs = removed.freed(runs)
	for _, cost := range []removalCost{costsHistory, costsNothing} {
		for {
			holds := contained(runs, len(costs))
			least := -1
			for i := range removed {
				if removed[i] && costs[i] == cost && (least < 0 || holds[i] <= holds[least]) { // of equals, the newest
					least = i
				}
			}
			if least < 0 || holds[least] > target {
				break
			}
			removed[least] = false
			target -= holds[least]
			runs = slices.DeleteFunc(runs, func(run *snapshotpb.Run) bool { return contains(uint32(least), run) })
		}
	}
	return removed
}

// contained returns how many blocks of the runs each snapshot contains.
func contained(runs []*snapshotpb.Run, snapshots int) []uint64 {
	begin, end := make([]uint64, snapshots), make([]uint64, snapshots)
	for _, run := range runs {
		begin[run.First] += run.Blocks
		end[run.Last] += run.Blocks
		for _, gap := range run.Gaps {
			if run.First < gap && gap < run.Last {
				end[gap-1] += run.Blocks
				begin[gap+1] += run.Blocks
			}
		}
	}
	blocks := make([]uint64, snapshots)
	var open uint64
	for i := range blocks {
		blocks[i] = open + begin[i]
		open = blocks[i] - end[i]
	}
	return blocks
}
