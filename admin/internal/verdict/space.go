package verdict

import (
	"dfs/internal/space"
	"dfs/pool/report"
	"dfs/wal"
)

// Space has the figures that df shows for the whole file system.
type Space struct {
	SizeBytes      uint64 `json:"size_bytes"`
	UsedBytes      uint64 `json:"used_bytes"`
	AvailableBytes uint64 `json:"available_bytes"` // for large files
}

// The parts of a cluster that can fill up.
const (
	partStore = "store"
	partPool  = "pool"
)

// spaceView judges the space of a cluster that has a leader. It looks at that space in three ways.
type spaceView struct {
	// current has the figures by which the mounts admit writes.
	current space.Cluster
	// settled is current after the freeing that is under way, so that no advice asks for the same room twice.
	settled space.Cluster
	// lasting is the settled store once it has grown, and without the data that is on its way to the pool.
	lasting space.Store

	figures *Figures
	pool    pool
}

func spaceOf(f *Figures) spaceView {
	store := space.Store{Capacity: f.Leader.Space.CapacityBlocks, Used: f.Leader.Space.UsedBlocks}
	s := spaceView{current: space.Cluster{Store: store, Pool: report.SpaceOf(f.Pool)}, figures: f, pool: poolOf(f)}
	held := blocksOf(f.Holdings.GetStore())

	s.settled = s.current.AfterFreeing(0, s.current.Pool.Freeing)
	s.settled.Pool.Freeing, s.settled.Pool.Released = 0, 0
	if f.Holdings != nil {
		s.settled.Store.Used = f.Holdings.LiveStoreBlocks + held
	}

	s.lasting = grown(s.settled.Store, f.Members)
	if s.settled.Pool.TakesMoves() {
		s.lasting.Used -= min(s.lasting.Used-held, f.Pool.Work.MoveBytes/wal.BlockSize)
	}
	return s
}

// df returns nil while the capacity or the state of the pool is unknown.
func (s spaceView) df() *Space {
	if s.current.Store.Capacity == 0 || s.pool.isActive && !s.current.Pool.Enabled {
		return nil
	}
	df := s.current.DF()
	return &Space{SizeBytes: df.Size * wal.BlockSize, UsedBytes: (df.Size - df.Free) * wal.BlockSize,
		AvailableBytes: df.Available * wal.BlockSize}
}
