package setup

import (
	"context"
	"time"

	"dfs/internal/space"
	"dfs/internal/space/diskspace"
	"dfs/wal"
)

// capacityWait bounds the query of the cluster's capacity.
const capacityWait = 15 * time.Second

// CapacityDrop is what a new node's small disk does to the cluster.
type CapacityDrop struct {
	Node                               *Node
	UsedBytes, BeforeBytes, AfterBytes uint64 // AfterBytes is an estimate
}

// reportCapacityDrop calls report if the node, which has not run yet, will lower the capacity by more than a tenth.
// A disk or cluster that cannot be queried is left to the later steps of the join, whose errors say more.
func (n *Node) reportCapacityDrop(ctx context.Context, report func(CapacityDrop)) {
	free, err := diskspace.Free(n.Data)
	if err != nil || report == nil || n.Config.IsStorage() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, capacityWait)
	defer cancel()
	client, err := dialAdmin(ctx, n.Config)
	if err != nil {
		return
	}
	defer client.Close()
	status, err := client.StatusWithLeader(ctx)
	if err != nil || status.Leader == nil {
		return
	}
	store := status.Leader.Space
	drop := CapacityDrop{Node: n, UsedBytes: store.UsedBlocks * wal.BlockSize,
		BeforeBytes: store.CapacityBlocks * wal.BlockSize, AfterBytes: space.EstimateOffer(uint64(free))}
	if drop.AfterBytes < drop.BeforeBytes/10*9 {
		report(drop)
	}
}
