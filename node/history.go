package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/net/history"
	"dfs/internal/wire/clusterpb"
	"dfs/node/termlist"
)

// judgingMax bounds how long a disk that hangs, or an absent standby, delays the first writes of a leader.
const judgingMax = 10 * time.Second

// guardedReplica refuses records while the store is old, or may turn out to be. Their writers send them again.
type guardedReplica struct {
	*raftstore.Node
	group    *group
	firstLed func() time.Time
	isJudged atomic.Bool
}

// guardHistory registers the service History, and returns the replica for the records of clients.
func (g *group) guardHistory(h *host) *guardedReplica {
	r := &guardedReplica{Node: g.replica, group: g, firstLed: sync.OnceValue(time.Now)}
	clusterpb.RegisterHistoryServer(h, termlist.New(g.replica, g.peers, r.age))
	return r
}

// age is called only on the leader. It looks for the mark last, because that precedes the end of the judging.
func (r *guardedReplica) age() clusterpb.Age {
	isJudged := r.isJudged.Load() || time.Since(r.firstLed()) > judgingMax || !r.isJudging()
	switch {
	case r.group.pool.leader.StoreIsOld():
		return clusterpb.Age_AGE_OLD
	case !isJudged:
		return clusterpb.Age_AGE_UNJUDGED
	}
	r.isJudged.Store(true)
	return clusterpb.Age_AGE_CURRENT
}

func (r *guardedReplica) isJudging() bool {
	standbys := r.group.pool.standbys
	return r.group.disks.IsOpening() || standbys != nil && standbys.IsJudging()
}

func (r *guardedReplica) refusal(cmd *blockstore.Command) error {
	if cmd.Kind != blockstore.CmdWrite {
		return nil
	}
	return history.Refusal(r.age())
}

// Propose implements blockstore.Proposer.
func (r *guardedReplica) Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error) {
	if err := r.refusal(&cmd); err != nil {
		return blockstore.Result{}, err
	}
	return r.Node.Propose(ctx, cmd)
}

// ProposeAsync implements blockstore.Proposer.
func (r *guardedReplica) ProposeAsync(ctx context.Context, cmd blockstore.Command, done func(blockstore.Result, error)) {
	if err := r.refusal(&cmd); err != nil {
		done(blockstore.Result{}, err)
		return
	}
	r.Node.ProposeAsync(ctx, cmd, done)
}
