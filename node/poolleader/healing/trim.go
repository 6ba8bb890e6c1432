package healing

import (
	"cmp"
	"slices"

	"dfs/pool/table"
)

// usefulness ranks the copies of a surplus segment, from the first to be removed to the last.
type usefulness int

const (
	copyLeaving usefulness = iota // it does not stay
	copyFaulty                    // spare, and it lacks slots or its disk does not work
	copyOlder                     // spare, and a staying twin is at least as new
	copyNewest                    // spare, but its removal would undo a move
	copyNeeded                    // not spare: without it, the staying copies would be in too few domains
)

// trim removes the least useful copy of a surplus layout, once enough other copies are reliable.
func (p *planner) trim(l layout) {
	surplus := p.leastUseful(l)
	d := p.diskOf(surplus)
	d.used -= int64(l.shardBlocks()) // also if the removal has to wait, or rebalancing would relieve this disk twice
	if p.table.Recovered || !p.table.Surplus(l.Segment, surplus, p.isReliable) {
		return
	}
	p.propose(l.Segment, table.RemoveCopy(l.NameOf(surplus)))
	if d.Gone && d.State == table.DiskActive { // if it returns, it is like a new disk
		p.setState(d, table.DiskFilling)
	}
}

// isReliable reports whether the removal of another copy may rest on c. A disk that has not been checked may have been
// rolled back, and then holds less than the table says.
func (p *planner) isReliable(c table.Copy) bool {
	return p.stays(c) && p.isGood(c) && p.diskOf(c).Checked
}

// leastUseful returns the copy to remove. Among equally useful ones, that is the copy on the disk with the most excess.
func (p *planner) leastUseful(l layout) table.Copy {
	spareNeeded := min(p.spare(l, p.stays), p.Spare)
	return slices.MinFunc(l.Copies, func(a, b table.Copy) int {
		return cmp.Or(
			cmp.Compare(p.usefulness(l, a, spareNeeded), p.usefulness(l, b, spareNeeded)),
			cmp.Compare(p.diskOf(b).excess(), p.diskOf(a).excess()),
		)
	})
}

func (p *planner) usefulness(l layout, c table.Copy, spareNeeded int) usefulness {
	remains := func(other table.Copy) bool { return other != c && p.stays(other) }
	remainsAndIsAsNew := func(other table.Copy) bool {
		return remains(other) && other.Shard == c.Shard && other.ID.Compare(c.ID) >= 0
	}
	switch {
	case !p.stays(c):
		return copyLeaving
	case p.spare(l, remains) < spareNeeded:
		return copyNeeded
	case !p.diskOf(c).Working || c.Missing != "":
		return copyFaulty
	case slices.ContainsFunc(l.Copies, remainsAndIsAsNew):
		return copyOlder
	default:
		return copyNewest
	}
}
