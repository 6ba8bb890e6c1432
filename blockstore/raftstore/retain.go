package raftstore

import (
	"math"
	"time"

	"github.com/hashicorp/raft"
)

// neededLog is LogOptions.Needed: it looks at memory alone.
func (n *Node) neededLog(oldest uint64) uint64 {
	r := n.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return math.MaxUint64
	}
	self := n.self.ServerID()
	var ids []raft.ServerID
	for _, s := range n.configuration().Servers {
		if s.ID != self {
			ids = append(ids, s.ID)
		}
	}
	return n.followers.Needed(r.CurrentTerm(), ids, oldest, time.Now())
}

// retainLoop looks again every second at how much log may be kept for others, and lets go what none needs any more.
func (n *Node) retainLoop() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	kept := false
	for {
		n.setKeepBytes()
		if spare, done := n.stores.Entries.Trim(); done {
			n.spareBytes.Store(spare)
			if kept != (spare > 0) {
				kept = !kept
				n.tellKept(spare)
			}
		}
		select {
		case <-tick.C:
		case <-n.closing:
			return
		}
	}
}

func (n *Node) tellKept(spare int64) {
	if spare > 0 {
		n.log.Info("more of the log is kept: a follower is behind, and catches up from it", "bytes", spare, "limit", n.stores.Budget.Followers.Load())
	} else {
		n.log.Info("no more of the log is kept than usual")
	}
}

// setKeepBytes looks at the free space. A disk that does not tell has room.
func (n *Node) setKeepBytes() {
	free, err := n.stores.FreeBytes()
	if err != nil {
		free = math.MaxInt64 / 2
	}
	log := n.stores.Entries.Bytes()
	n.stores.Budget.Followers.Store(keepBound(n.limits.FollowerLogBytes, free, log))
	n.stores.Budget.Hold.Store(keepBound(n.limits.HoldLogBytes, free, log))
	n.stores.Budget.Copy.Store(max(n.stores.Budget.Hold.Load(), keepBound(n.limits.CopyLogBytes, free-n.copyToCome(), log)))
}

// copyToCome is by how many bytes the copy that is under way will make the device grow yet.
func (n *Node) copyToCome() int64 {
	if !n.CatchUp().Active {
		return 0
	}
	u, _ := n.opts.Device.Usage() // unknown: all is to come
	return max(0, n.copying.stored.Load()-int64(u.Used))
}

// keepBound: the log may have a quarter of what would be free without it. So however fast the disk fills, it is the log for others that
// goes first.
func keepBound(limit, free, log int64) int64 {
	return max(0, min(limit, (free+log)/4))
}
