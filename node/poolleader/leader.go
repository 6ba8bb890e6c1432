// Package poolleader is the leader's side of the pool: the services Pool, PoolAdmin and DiskKeys, healing and the collector.
//
// Every decision is an entry that the table checks when it is applied. What the nodes report about their disks is not
// replicated: each term starts without it. Until the pool is enabled, a term keeps its table in memory too.
//
// Lock order: term.granting or term.changing, then the replica's state, then term.mu.
package poolleader

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/fileserver/backlog"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/poolpb"
	"dfs/node/poolleader/collector"
	"dfs/node/poolleader/healing"
	"dfs/node/poolleader/remains"
	"dfs/node/standby"
	"dfs/node/upgrade"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// changesPerEntry bounds an entry's size, and the time that it takes to apply.
const changesPerEntry = 64

// Sessions is the part of lockserver.Server that the pool uses.
type Sessions interface {
	away.Fencer
	RecallGrants(writers []blockstore.WriterID) error
	Barrier(ctx context.Context) error
}

// Options are the parts of a node that a Leader uses.
type Options struct {
	Replica   *raftstore.Node
	Peers     *cluster.Cluster
	Failed    selfcheck.Reporter
	Sessions  Sessions
	Activator upgrade.Activator
	Orphans   away.KeptOrphans // may be nil
	Inspector pool.Inspector
	// Readable is poolrpc.Client.Readable.
	Readable func(ctx context.Context, copies []pool.Location, ref slot.Ref) slot.Info
	// Backlog returns what is left to move from the store to the pool.
	Backlog func() backlog.Status
	// Rewrite has pieces moved to new slots.
	Rewrite func(owners []slot.Owner)
	// Repair is Rewrite for pieces that lack redundancy. It may be nil, and Rewrite then gets those too.
	Repair func(owners []slot.Owner)
	// Standbys is nil on a node that keeps no standby.
	Standbys *standby.Manager
	// StoreDrives names the drives below this node's store, if dfs can tell.
	StoreDrives func() []string
	// NarrowAfter replaces healing.NarrowAfter, unless it is 0. Simulations set it.
	NarrowAfter time.Duration
	Encryption  Encryption
	Log         *slog.Logger
}

// Leader runs the pool while its node leads.
type Leader struct {
	opt  Options
	term atomic.Pointer[term]
}

// New returns a Leader.
func New(opt Options) *Leader {
	opt.NarrowAfter = cmp.Or(opt.NarrowAfter, healing.NarrowAfter)
	if opt.Repair == nil {
		opt.Repair = opt.Rewrite
	}
	return &Leader{opt: opt}
}

// Register adds the services to a gRPC server that was made with cluster.ServerOptions.
func (l *Leader) Register(r grpc.ServiceRegistrar) {
	poolpb.RegisterPoolServer(r, poolService{Leader: l})
	poolpb.RegisterPoolAdminServer(r, adminService{Leader: l})
	poolpb.RegisterDiskKeysServer(r, keyService{Leader: l})
}

type poolService struct {
	poolpb.UnimplementedPoolServer
	*Leader
}

type adminService struct {
	poolpb.UnimplementedPoolAdminServer
	*Leader
}

// term is one period in which this node leads.
type term struct {
	Options
	views
	number      uint64
	collector   *collector.Collector
	examiner    *remains.Examiner
	losses      losses
	wake        chan struct{}      // of the healing loop
	collect     chan chan struct{} // asks the collector for a round, after which it closes the channel
	shardsFound atomic.Bool        // see holdBackShards

	changing *semaphore.Weighted // held by an operator's command from its checks to its commit
	granting *semaphore.Weighted // held from a placement to its commit
	writes   []write             // guarded by granting; newest first

	mu        sync.Mutex
	staged    table.Table // until the pool is enabled
	reports   reportSet
	progress  progress
	narrowing healing.Narrowing // the catalog has a copy, whose countdown lags
}

// Lead serves one term, until ctx ends. It is work for leading.Run.
func (l *Leader) Lead(ctx context.Context, number uint64) {
	t := &term{Options: l.opt, number: number, wake: make(chan struct{}, 1), collect: make(chan chan struct{}),
		changing: semaphore.NewWeighted(1), granting: semaphore.NewWeighted(1)}
	t.views = views{t.Replica}
	t.collector = collector.New(t, t.Log)
	t.examiner = remains.New(t, t.Repair)
	for t.loadNarrowing(ctx) != nil || t.recordRecovery(ctx) != nil {
		if retry.Sleep(ctx, roundPause) != nil {
			return
		}
	}
	t.reports = newReportSet()
	t.view(func(tab *table.Table, index uint64) { t.reports.inherited = tab.Frontier(index) })
	l.term.Store(t)
	defer l.term.Store(nil)
	var wg sync.WaitGroup
	wg.Go(func() { t.runCollector(ctx) })
	wg.Go(func() { t.runExaminer(ctx) })
	wg.Go(func() { t.watchSnapshots(ctx) })
	wg.Go(func() { t.watchZeroed(ctx) })
	t.runHealing(ctx)
	wg.Wait()
}

// recordRecovery begins a timeline if dfs node recover has given the cluster a new id.
func (t *term) recordRecovery(ctx context.Context) error {
	id := t.Replica.ClusterID()
	var changes []table.Change
	t.view(func(tab *table.Table, _ uint64) {
		if enabled(tab) && !slices.Contains(tab.Clusters, id) {
			changes = clusterChanges(tab, id, timelineNow())
		}
	})
	if changes == nil {
		return nil
	}
	t.Log.Warn("the cluster was recovered, so the pool frees no space: run dfs fsck, then dfs pool resume")
	return t.Propose(ctx, changes...)
}

// current returns the running term. It waits for one that is about to begin.
func (l *Leader) current(ctx context.Context) (*term, error) {
	for {
		now := l.opt.Replica.Leadership()
		if !now.Self {
			return nil, errors.New(errors.KindNotLeader, "this node is not the leader")
		}
		if t := l.term.Load(); t != nil && t.number == now.Term {
			return t, nil
		}
		if err := retry.Sleep(ctx, pollPause); err != nil {
			return nil, err
		}
	}
}

func enabled(tab *table.Table) bool { return tab.Copies > 0 }

// view runs f under t.mu. No entry is applied meanwhile. The index is 0 until the pool is enabled.
func (t *term) view(f func(tab *table.Table, index uint64)) {
	t.Replica.View(func(s *blockstore.State, applied uint64) {
		t.mu.Lock()
		defer t.mu.Unlock()
		if enabled(s.Pool()) {
			f(s.Pool(), applied)
		} else {
			f(&t.staged, 0)
		}
	})
}

// Propose applies the changes that the table accepts, and returns the first refusal.
func (t *term) Propose(ctx context.Context, changes ...table.Change) (err error) {
	t.view(func(tab *table.Table, _ uint64) {
		if !enabled(tab) {
			err, changes = tab.Apply(table.Entry{}, changes...), nil
		}
	})
	if slices.ContainsFunc(changes, freesSpace) {
		defer t.announce(ctx)
	}
	return cmp.Or(err, t.commit(ctx, blockstore.Session{}, changes...))
}

// commit puts changes into the log, on behalf of a writer or of none.
func (t *term) commit(ctx context.Context, writer blockstore.Session, changes ...table.Change) (refusal error) {
	for part := range slices.Chunk(changes, changesPerEntry) {
		res, err := t.Replica.Propose(ctx, blockstore.Command{Kind: blockstore.CmdChangePool,
			Writer: writer.Writer, Token: writer.Token, Record: table.Encode(part...)})
		if err != nil {
			return err
		}
		refusal = cmp.Or(refusal, res.Err)
	}
	return refusal
}
