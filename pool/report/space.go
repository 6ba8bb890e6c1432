package report

import (
	"dfs/internal/space"
	"dfs/pool/slot"
)

// SpaceOf returns the pool's space. It is that of a cluster without a pool if p is nil or settling.
func SpaceOf(p *Pool) space.Pool {
	if p == nil || p.Settling {
		return space.Pool{}
	}
	pool := space.Pool{
		Enabled:  p.Enabled,
		Writable: p.Writable,
		Used:     p.UsedBytes / slot.BlockSize,
		Released: p.ReleasedBytes / slot.BlockSize,
		Shared:   p.SharedBytes / slot.BlockSize,
		Owed:     p.OwedBytes / slot.BlockSize,
	}
	if p.Writable {
		pool.Available = p.AvailableBytes / slot.BlockSize
	}
	if p.Work.FreeWaits == "" {
		pool.Freeing = p.Work.FreeBytes / slot.BlockSize
	}
	return pool
}
