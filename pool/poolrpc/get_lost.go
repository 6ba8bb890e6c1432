package poolrpc

import (
	"slices"
	"time"

	"dfs/pool/slot"
)

// isLost reports whether a read would fail even if all listed copies worked and were whole. That is so after the disks
// with too many of its shards were forgotten. Waiting for a silent copy is then useless.
func (l located) isLost(r *read) bool {
	stored := r.Mask // any other block may be absent, and a decode then knows it as zeros
	if r.head != nil {
		stored |= r.head.Mask
	}
	for _, block := range r.Mask.All() {
		helps := func(s source) bool { return l.maySupply(s.Shard.Width(), block, stored) }
		if !slices.ContainsFunc(l.sources, helps) {
			return true
		}
	}
	return false
}

// maySupply reports whether a layout lists a block's own shard, or parity for all that the block's row lacks.
func (l located) maySupply(width, block int, stored slot.Mask) bool {
	row := block / width
	lacking, parity := stored&slot.Run(row*width, (row+1)*width), 0
	for _, s := range l.sources {
		switch {
		case s.Shard.Width() != width:
		case s.isParity():
			parity++
		default:
			lacking &^= s.Shard.Blocks(1 << row)
		}
	}
	return !lacking.Has(block) || lacking.Count() <= parity
}

// areDownFor reports whether the leader knows that each of the disks has not worked for longer than limit. A limit that
// is not positive is never reached.
func (l located) areDownFor(disks []slot.DiskID, limit time.Duration) bool {
	for _, at := range l.disks {
		if slices.Contains(disks, slot.DiskID(at.GetDisk())) && float64(at.GetDownSeconds()) <= limit.Seconds() {
			return false
		}
	}
	return limit > 0
}
