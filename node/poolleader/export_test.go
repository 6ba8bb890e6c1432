package poolleader

import (
	"context"
	"log/slog"

	"golang.org/x/sync/semaphore"

	"dfs/blockstore/raftstore"
	"dfs/fileserver/backlog"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/collector"
	"dfs/node/poolleader/remains"
	"dfs/pool/slot"
)

// ViewsOf returns what the collector reads of a replica.
func ViewsOf(replica *raftstore.Node) collector.Cluster {
	return &term{Replica: replica, views: views{replica}}
}

// Confirm asks the other members about a slot, as a collector does that has read the table at index.
func Confirm(ctx context.Context, opt Options, unused slot.Info, index uint64) bool {
	return (&term{Options: opt, views: views{opt.Replica}}).Confirm(ctx, []slot.Info{unused}, index)
}

// Services is what a Leader registers.
type Services struct {
	*Leader
	Pool poolpb.PoolServer
	Keys poolpb.DiskKeysServer
}

// ServicesOf serves the current term of a replica that leads, without any background work.
func ServicesOf(replica *raftstore.Node, encryption Encryption, log *slog.Logger) Services {
	l := New(Options{Replica: replica, Encryption: encryption, Log: log,
		Backlog: func() backlog.Status { return backlog.Status{} }})
	t := &term{Options: l.opt, number: replica.Leadership().Term, changing: semaphore.NewWeighted(1),
		reports: newReportSet(), views: views{replica}}
	t.collector = collector.New(t, log)
	t.examiner = remains.New(t, nil)
	l.term.Store(t)
	return Services{Leader: l, Pool: poolService{Leader: l}, Keys: keyService{Leader: l}}
}

// SpareKeysMax is spareKeysMax.
const SpareKeysMax = spareKeysMax
