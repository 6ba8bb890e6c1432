package raftstore

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/leading"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/blockstore/raftstore/internal/standby"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
)

// Node is one replica: it owns the Raft instance, its log and the state machine. Build it with Open, run it with Start, end it with
// Close. All methods are safe for concurrent use; before Raft runs (the node waits for its first members) they answer KindUnavailable.
type Node struct {
	// These parts provide the exported methods.
	*clusterView
	*proposer
	*reader
	*membership
	*reign
	*holder
	*checkpointer
	*capacity
	*heldSpace
	*peerService

	opts   Options
	limits Limits
	log    *slog.Logger
	life   lifetime
	meters meters

	lock      *os.File // the data directory's
	discovery *identity.Discovery
	elections *raftnet.Elections
	followers *raftnet.Followers
	stores    *raftlog.Stores
	disk      *localDisk
	retention *retention
	device    blockstore.Device
	fetcher   replsync.Fetcher
	applier   *applier.Applier
	replica   *replsync.Replica
	feeder    standby.Feeder
	raft      atomic.Pointer[raft.Raft]
	transport *raftnet.Transport // set before raft
}

// lifetime is how a node's goroutines learn of its end.
type lifetime struct {
	closing  chan struct{}
	ctx      context.Context // ends just after closing is closed
	cancel   context.CancelFunc
	raftOver chan struct{} // closed once raft has ended, if it ran
	once     sync.Once
	wg       sync.WaitGroup
}

func (l *lifetime) init() {
	l.closing, l.raftOver = make(chan struct{}), make(chan struct{})
	l.ctx, l.cancel = context.WithCancel(context.Background())
}

func (l *lifetime) end() {
	close(l.closing)
	l.cancel()
}

var (
	_ blockstore.Proposer = (*Node)(nil)
	_ blockstore.Replica  = (*Node)(nil)
)

// Open checks the data directory and builds the node; nothing runs yet. Errors: KindInvalid (options), KindForeign (the
// directory is another node's), KindTooNew, KindCorrupt, KindBusy (in use), KindIO.
func Open(opts Options) (*Node, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	if err := raftnet.CheckLibrary(); err != nil {
		return nil, err
	}
	n := &Node{opts: opts, limits: opts.Limits.withDefaults(), log: opts.Logger.With("node", string(opts.ID))}
	n.device, n.fetcher = opts.Device, opts.Peers
	n.life.init()
	n.meters.started = time.Now()
	if err := n.open(); err != nil {
		n.life.end() // a failure of the log waits for it: storeFailed
		releaseDir(n.stores, n.lock, n.log)
		return nil, err
	}
	return n, nil
}

// Start begins to run the node and returns at once. It ends with Close; ctx bounds nothing but the start itself.
func (n *Node) Start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n.opts.Mux.SetCard(n.discovery.Card)
	n.life.wg.Go(n.run)
	return nil
}

// run brings the node up: who am I, Raft, then the background work.
func (n *Node) run() {
	ctx, spawn := n.life.ctx, n.life.wg.Go
	own := n.self.Cluster()
	if err := n.discovery.Find(ctx); err != nil {
		n.startFailed(err)
		return
	}
	r, err := n.startRaft()
	if err != nil {
		n.startFailed(err)
		return
	}
	n.raft.Store(r)
	n.applier.Progress.Wake()
	if own != "" {
		spawn(func() {
			if err := n.discovery.CheckListed(ctx, n.peerAddresses); err != nil {
				n.startFailed(err)
			}
		})
		spawn(func() {
			if err := n.discovery.CheckVersions(ctx, n.peerAddresses()); err != nil {
				n.startFailed(err)
			}
		})
	}
	spawn(func() { n.watchRaft(ctx, r) })
	spawn(func() { n.elections.Run(r, n.life.closing) })
	spawn(func() { n.transport.WatchLeaders(ctx, r) })
	spawn(func() { n.transport.WatchVoters(ctx, r) })
	standing := &standing{view: n.clusterView, address: n.opts.Advertise, log: n.log}
	spawn(func() {
		n.checkpointLoop(func() {
			standing.lookAround(time.Now())
			if n.applier.Progress.Settled() {
				n.replica.Copier.ClearMark()
			}
		})
	})
	spawn(func() { n.retention.retainLoop(ctx) })
	spawn(func() { n.disk.tendLoop(ctx) })
	spawn(func() { n.usageLoop(ctx) })
	spawn(func() { n.capacityLoop(ctx) })
	spawn(func() { n.reclaimLoop(ctx) })
	spawn(func() { leading.Run(ctx, n, n.settleLoop) })
	succession := &succession{membership: n.membership, log: n.log, last: map[blockstore.NodeID]transfer{}}
	spawn(func() { leading.Run(ctx, n, succession.lead) })
	spawn(func() { n.replica.Run(ctx) })
}

func (n *Node) startFailed(err error) {
	if !chans.Closed(n.life.closing) {
		n.log.Error("this node cannot start", "err", err)
		n.opts.Fatal(err)
	}
}

// raftConfig avoids the known traps of hashicorp/raft by its settings.
func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = n.self.ServerID()
	c.Logger = newRaftLogger(n.log, "raft")
	n.elections.Configure(c)
	c.CommitTimeout = n.limits.CommitTimeout
	c.MaxAppendEntries = raftnet.EntriesMax
	c.BatchApplyCh = true
	c.SnapshotInterval = 100000 * time.Hour // checkpoints go by bytes: see checkpointLoop
	c.SnapshotThreshold = 1 << 62
	c.TrailingLogs = 1 << 20 // set before each checkpoint
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	c.NoSnapshotRestoreOnStart = true
	return c
}

// startRaft opens the network and Raft. If the device is behind the newest
// snapshot, or a copy was cut short, that copy begins.
func (n *Node) startRaft() (*raft.Raft, error) {
	record := n.self.Record()
	cluster, _ := record.ClusterID()
	conf := n.raftConfig()
	restore, err := n.mustRestore()
	if err != nil {
		return nil, err
	}
	conf.NoSnapshotRestoreOnStart = !restore
	addr := identity.ServerAddress(n.opts.Advertise, record.Incarnation)
	trans := raftnet.New(raftnet.Config{
		Mux: n.opts.Mux, Dial: n.opts.Dial, Cluster: cluster, Address: addr, Timeout: n.limits.RPCTimeout,
		Logger: n.log, RaftLogger: newRaftLogger(n.log, "raft-net"), Raft: n.raft.Load, Stores: n.stores, Replica: n.intake,
		Elections: n.elections, Followers: n.followers, Routes: &n.routes, Meter: &n.meters.net, ID: conf.LocalID,
		Failed: n.opts.Failed,
	})
	defer func() {
		if n.transport == nil { // also where what could not be noted ends this goroutine: see raftlog
			_ = trans.Close()
		}
	}()
	n.opts.Mux.SetCluster(cluster, uint64(record.Incarnation))
	if err := n.self.WriteFirstConfiguration(n.stores); err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot write the first configuration: %w", err)
	}
	if err := n.self.WriteRecoveredConfiguration(n.stores, n.log); err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot write the recovered cluster's configuration: %w", err)
	}
	r, err := n.stores.NewRaft(conf, n.fsm(), trans)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot start raft: %w", err)
	}
	n.transport = trans
	return r, nil
}

// mustRestore tells whether the newest snapshot must be restored: the device is behind it, or a copy was cut short.
func (n *Node) mustRestore() (bool, error) {
	newest, err := n.stores.NewestSnapshot()
	if err != nil || newest == nil {
		return false, err
	}
	behind := n.applier.Applied() < newest.Index
	if !behind && !n.replica.Copier.Marked() {
		return false, nil
	}
	return true, n.stores.CheckRestorable(newest.ID)
}

// Close hands leadership over if this node has it, stops everything and releases the
// data directory. The device stays open: it is the caller's.
func (n *Node) Close() error {
	var err error
	n.life.once.Do(func() {
		n.handOver()
		n.life.end()
		n.applier.Close()
		n.stores.Disarm()
		n.life.wg.Wait() // also run, so n.raft is final now
		if r := n.raft.Load(); r != nil {
			down := r.Shutdown()
			_ = n.transport.Close() // ends what raft waits for: an answer to a snapshot comes when the follower's copy is done
			err = down.Error()
			close(n.life.raftOver)
		}
		n.replica.Copier.Wait()
		n.reign.close()
		releaseDir(n.stores, n.lock, n.log)
	})
	return err
}

// handOver gives leadership to another voter, within four heartbeat timeouts or so.
func (n *Node) handOver() {
	if !n.isRaftLeader() || n.voterCount() < 2 || n.applier.Failure() != nil {
		return
	}
	if err := n.TransferLeadership(context.Background(), ""); err != nil {
		n.log.Warn("the others will elect a leader after the heartbeat timeout", "err", err)
	}
}
