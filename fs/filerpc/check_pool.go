package filerpc

import (
	"dfs/blockstore"
	"dfs/fs/fsck"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
	"dfs/pool/slot"
)

// WithPool lets the checks of snapshots ask the pool's disks, and returns c.
func (c *Checker) WithPool(peers *cluster.Cluster) *Checker {
	c.peers = peers
	return c
}

func poolOptions(s *blockstore.State, view, applied uint64) fsck.PoolOptions {
	return fsck.PoolOptions{Table: s.Pool().Clone(), ViewIndex: view, TableIndex: applied}
}

func slotToWire(s slot.Info) *filepb.FsckSlot {
	if s.Segment == 0 {
		return nil
	}
	return &filepb.FsckSlot{Segment: uint64(s.Segment), Slot: uint32(s.Slot), Piece: s.Piece, Mask: uint64(s.Mask)}
}
