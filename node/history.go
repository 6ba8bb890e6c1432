package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/history"
	"dfs/internal/wire/clusterpb"
	"dfs/node/termlist"
)

// judgingMax bounds how long a disk that hangs, or an absent standby, delays a leader's first writes and new clients.
const judgingMax, judgingPoll = 10 * time.Second, 20 * time.Millisecond

// errNewerStandby has a kind that ends a reader's attempts, and that no reader takes for a removed file.
var errNewerStandby = errors.New(errors.KindForeign, "the files cannot be read, because the store is older than its "+
	"standby; dfs status has the command that brings the newer files back")

// guardedReplica refuses records while the store is old, or may turn out to be. Their writers send them again. It
// refuses reads too while a standby is newer, so that no program takes an old file for the present one.
type guardedReplica struct {
	*raftstore.Node
	group    *group
	firstLed func() time.Time
	isJudged atomic.Bool
}

// guardHistory registers the service History, and returns the replica for the records of clients.
func (g *group) guardHistory(h *host) *guardedReplica {
	r := &guardedReplica{Node: g.replica, group: g, firstLed: sync.OnceValue(time.Now)}
	clusterpb.RegisterHistoryServer(h, historyService{termlist.New(g.replica, g.peers, r.age), r})
	return r
}

// historyService lets a new client of a lone member wait until the standbys are judged, because it may not read a store
// that is older. A client that returns has a lease to keep, and ends by itself if the store lacks what it has seen.
type historyService struct {
	*termlist.Service
	replica *guardedReplica
}

// Confirm implements clusterpb.HistoryServer.
func (s historyService) Confirm(ctx context.Context, in *clusterpb.ConfirmRequest) (*clusterpb.ConfirmResponse, error) {
	r := s.replica
	for in.Seen == nil && r.Leadership().Self && len(r.Members()) == 1 && r.mayProveOld() {
		if err := retry.Sleep(ctx, judgingPoll); err != nil {
			return nil, err
		}
	}
	return s.Service.Confirm(ctx, in)
}

// age is called only on the leader. It looks for the mark last, because that precedes the end of the judging.
func (r *guardedReplica) age() clusterpb.Age {
	isJudged := !r.mayProveOld()
	switch {
	case r.group.pool.leader.StoreIsOld():
		return clusterpb.Age_AGE_OLD
	case !isJudged:
		return clusterpb.Age_AGE_UNJUDGED
	}
	r.isJudged.Store(true)
	return clusterpb.Age_AGE_CURRENT
}

// mayProveOld reports whether a disk or a standby is still to be judged. It is called only on the leader.
func (r *guardedReplica) mayProveOld() bool {
	if r.isJudged.Load() || time.Since(r.firstLed()) > judgingMax {
		return false
	}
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

// reader returns local, or a reader that fails.
func (r *guardedReplica) reader(local blockstore.LocalReader) blockstore.LocalReader {
	if standbys := r.group.pool.standbys; standbys != nil && standbys.HasNewer() {
		return refusingReader{local}
	}
	return local
}

// ReadLocal implements blockstore.LocalReader.
func (r *guardedReplica) ReadLocal(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64,
) ([]blockstore.ReadResult, uint64, error) {
	return r.reader(r.Node).ReadLocal(ctx, spans, minIndex)
}

// ReadLocalInto implements blockstore.LocalReader.
func (r *guardedReplica) ReadLocalInto(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64,
	results []blockstore.ReadResult) (uint64, error) {
	return r.reader(r.Node).ReadLocalInto(ctx, spans, minIndex, results)
}

// LocalAt implements blockstore.SnapshotReplica.
func (r *guardedReplica) LocalAt(v blockstore.View) blockstore.LocalReader {
	return r.reader(r.Node.LocalAt(v))
}

// refusingReader gives no block's content.
type refusingReader struct{ blockstore.LocalReader }

func (refusingReader) ReadLocal(context.Context, []blockstore.ReadSpan, uint64) ([]blockstore.ReadResult, uint64, error) {
	return nil, 0, errNewerStandby
}

func (refusingReader) ReadLocalInto(context.Context, []blockstore.ReadSpan, uint64, []blockstore.ReadResult) (uint64, error) {
	return 0, errNewerStandby
}
