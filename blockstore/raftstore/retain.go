package raftstore

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/blockstore/raftstore/internal/replsync"
)

// retention decides how much log is kept for other replicas.
type retention struct {
	view      *clusterView
	stores    *raftlog.Stores
	followers *raftnet.Followers
	copier    *replsync.Copier
	dev       blockstore.Device
	limits    Limits
	log       *slog.Logger

	spareBytes atomic.Int64 // of the log, kept for followers alone; as of the last second
}

// neededLog is LogOptions.Needed: it looks at memory alone.
func (rt *retention) neededLog(oldest uint64) uint64 {
	r := rt.view.raft()
	if r == nil || r.State() != raft.Leader {
		return math.MaxUint64
	}
	self := rt.view.self.ServerID()
	var ids []raft.ServerID
	for _, s := range rt.view.configuration().Servers {
		if s.ID != self {
			ids = append(ids, s.ID)
		}
	}
	return rt.followers.Needed(r.CurrentTerm(), ids, oldest, time.Now())
}

// retainLoop looks again every second at how much log may be kept for others, and lets go what none needs any more.
func (rt *retention) retainLoop(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	kept := false
	for {
		rt.setKeepBytes()
		if spare, done := rt.stores.Entries.Trim(); done {
			rt.spareBytes.Store(spare)
			if kept != (spare > 0) {
				kept = !kept
				rt.tellKept(spare)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (rt *retention) tellKept(spare int64) {
	if spare > 0 {
		rt.log.Info("more of the log is kept: a follower is behind, and catches up from it", "bytes", spare, "limit", rt.stores.Bounds.Followers.Load())
	} else {
		rt.log.Info("no more of the log is kept than usual")
	}
}

// setKeepBytes looks at the free space. A disk that does not tell has room.
func (rt *retention) setKeepBytes() {
	free, err := rt.stores.FreeBytes()
	if err != nil {
		free = math.MaxInt64 / 2
	}
	log := rt.stores.Entries.Bytes()
	rt.stores.Bounds.Followers.Store(keepBound(rt.limits.FollowerLogBytes, free, log))
	rt.stores.Bounds.Deferred.Store(keepBound(rt.limits.HoldLogBytes, free, log))
	rt.stores.Bounds.Copy.Store(max(rt.stores.Bounds.Deferred.Load(), keepBound(rt.limits.CopyLogBytes, free-rt.copyToCome(), log)))
}

// copyToCome is by how many bytes the copy that is under way will make the device grow yet.
func (rt *retention) copyToCome() int64 {
	if !rt.copier.Progress().Active {
		return 0
	}
	u, _ := rt.dev.Usage() // unknown: all is to come
	return max(0, rt.copier.GoalBytes()-int64(u.Used))
}

// keepBound: the log may have a quarter of what would be free without it. So however fast the disk fills, it is the log for others that
// goes first.
func keepBound(limit, free, log int64) int64 {
	return max(0, min(limit, (free+log)/4))
}
