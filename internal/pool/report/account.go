package report

import (
	"dfs/internal/base/room"
	"dfs/internal/pool/slot"
)

// SpaceOf returns the pool's part of the account. It is that of a cluster without a pool if p is nil or settling.
func SpaceOf(p *Pool) room.Pool {
	if p == nil || p.Settling {
		return room.Pool{}
	}
	space := room.Pool{
		Enabled:  p.Enabled,
		Writable: p.Writable,
		Used:     p.UsedBytes / slot.BlockSize,
		Released: p.ReleasedBytes / slot.BlockSize,
		Owed:     p.OwedBytes / slot.BlockSize,
	}
	if p.Writable {
		space.Available = p.AvailableBytes / slot.BlockSize
	}
	if p.Work.FreeWaits == "" {
		space.Freeing = p.Work.FreeBytes / slot.BlockSize
	}
	return space
}
