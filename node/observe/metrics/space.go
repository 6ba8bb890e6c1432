package metrics

import (
	"dfs/blockstore"
	"dfs/internal/space"
	"dfs/pool/report"
	"dfs/wal"
)

// exportSpace exports the figures of df, which only a leader with the disks' reports has.
func exportSpace(out sink, store blockstore.Space, p *report.Pool) {
	if p == nil || p.Settling || store.CapacityBlocks == 0 {
		return
	}
	cluster := space.Cluster{
		Store: space.Store{Capacity: store.CapacityBlocks, Used: store.UsedBlocks},
		Pool:  report.SpaceOf(p),
	}
	df := cluster.DF()
	out.gauge("space_size_bytes", "Size of the file system, as in df.", float64(df.Size)*wal.BlockSize)
	out.gauge("space_used_bytes", "Used space, as in df.", float64(df.Size-df.Free)*wal.BlockSize)
	out.gauge("space_available_bytes", "Room for large files, as in df.", float64(df.Available)*wal.BlockSize)
	out.flag("space_full", "Whether writes fail with ENOSPC.", cluster.Full() != space.None)
}
