package raftstore

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/internal/errors"
	"dfs/internal/lockfile"
)

// Node is one replica: it owns the Raft instance, its log and the state machine. Build it with Open, run it with Start, end it with
// Close. All methods are safe for concurrent use; before Raft runs (the node waits for its first members) they answer KindUnavailable.
type Node struct {
	opts     Options
	limits   Limits
	log      *slog.Logger
	lock     *os.File // the data directory's
	closing  chan struct{}
	raftOver chan struct{} // closed once raft has ended, if it ran
	ended    sync.Once
	wg       sync.WaitGroup

	self      *identity.Self
	discovery *identity.Discovery

	stores    *raftlog.Stores
	applier   *applier
	raft      atomic.Pointer[raft.Raft]
	transport *raftnet.Transport // set before raft

	inFlight      *semaphore.Weighted
	inFlightBytes atomic.Int64
	prover        prover
	reign         reign
	copying       copyState
	repairs       repairs
	capacity      capacityState
	checkpoints   checkpointState
	followers     raftnet.Followers
	routes        raftnet.Routes
	elections     *raftnet.Elections
	told          atomic.Uint64 // see tellable
	spareBytes    atomic.Int64  // of the log, kept for followers alone; as of the last second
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
	n := &Node{opts: opts, limits: opts.Limits.withDefaults(), log: opts.Logger.With("node", string(opts.ID)), closing: make(chan struct{}), raftOver: make(chan struct{})}
	n.inFlight = semaphore.NewWeighted(n.limits.InFlightBytes)
	n.prover.commit = n.commitOwn
	n.elections = raftnet.NewElections(n.limits.HeartbeatTimeout, n.raft.Load, n.log)
	n.reign.init()
	n.checkpoints.turn = make(chan struct{}, 1)
	if err := n.open(); err != nil {
		close(n.closing) // a failure of the log waits for it: storeFailed
		n.release()
		return nil, err
	}
	return n, nil
}

func (n *Node) open() error {
	var err error
	if n.lock, err = lockDir(n.opts.Dir); err != nil {
		return err
	}
	record, err := identity.Load(n.opts.Dir, n.opts.ID)
	if err != nil {
		return err
	}
	n.self = identity.NewSelf(n.opts.Dir, record, n.commitFile)
	n.discovery = &identity.Discovery{Self: n.self, Advertise: n.opts.Advertise, Bootstrap: n.opts.Bootstrap, Join: n.opts.Join, Dial: n.opts.Dial, Log: n.log}
	if record.Cluster == "" && len(n.opts.Bootstrap) == 0 && len(n.opts.Join) == 0 {
		return errors.New(errors.KindInvalid, "data directory %s belongs to no cluster: start the node with the list of the first members (--bootstrap), or with a member to join (--join)", n.opts.Dir)
	}
	if record.Cluster != "" && len(n.opts.Bootstrap)+len(n.opts.Join) > 0 {
		n.log.Info("this node belongs to a cluster already; the bootstrap and join options are ignored", "cluster", record.Cluster)
	}
	if n.stores, err = n.openStores(); err != nil {
		return err
	}
	n.setKeepBytes()
	if err := n.stores.CheckState(); err != nil {
		return err
	}
	if n.applier, err = newApplier(n.opts.Device, n.log, n.opts.Fatal, n.closing); err != nil {
		return err
	}
	return n.noteStart()
}

// noteStart notes from where on the device may be read: here, because reads may come before Raft runs.
func (n *Node) noteStart() error {
	last, lastTerm, err := n.stores.LastEntry()
	if err != nil {
		return err
	}
	p := &n.applier.progress
	p.setStart(last, lastTerm)
	if p.redoEnds(p.applied.Load(), 0) {
		n.opts.Device.EndRedo()
	}
	mark, err := loadCopyMark(n.opts.Dir)
	if err != nil {
		return err
	}
	if mark != nil {
		p.setCopyFloor(mark.Floor)
		n.copying.mark = mark
	}
	return nil
}

func lockDir(dir string) (*os.File, error) {
	f, err := lockfile.Lock(filepath.Join(dir, "node.lock"), 0o600)
	if errors.Is(err, errors.KindBusy) {
		return nil, errors.New(errors.KindBusy, "data directory %s is in use by another process", dir)
	}
	if err != nil {
		return nil, errors.New(errors.KindIO, "cannot use data directory %s: %w", dir, err)
	}
	return f, nil
}

// Start begins to run the node and returns at once. It ends with Close; ctx bounds nothing but the start itself.
func (n *Node) Start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	n.opts.Mux.SetCard(n.discovery.Card)
	n.spawn(n.run)
	return nil
}

func (n *Node) spawn(f func()) {
	n.wg.Add(1)
	go func() {
		defer n.wg.Done()
		f()
	}()
}

// runCtx is a context that ends with the node.
func (n *Node) runCtx() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		select {
		case <-n.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// run brings the node up: who am I, Raft, then the background work.
func (n *Node) run() {
	ctx, cancel := n.runCtx()
	defer cancel()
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
	n.applier.progress.wake()
	if own != "" {
		n.spawn(func() {
			ctx, cancel := n.runCtx()
			defer cancel()
			if err := n.discovery.CheckListed(ctx, n.peerAddresses); err != nil {
				n.startFailed(err)
			}
		})
	}
	n.spawn(func() { n.watchRaft(r) })
	n.spawn(func() { n.elections.Run(r, n.closing) })
	n.spawn(n.checkpointLoop)
	n.spawn(n.retainLoop)
	n.spawn(n.capacityLoop)
	n.spawn(n.scrubLoop)
}

func (n *Node) startFailed(err error) {
	select {
	case <-n.closing:
	default:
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
		Logger: n.log, RaftLogger: newRaftLogger(n.log, "raft-net"), Raft: n.raft.Load, Stores: n.stores, Replica: intake{n},
		Elections: n.elections, Followers: &n.followers, Routes: &n.routes,
	})
	defer func() {
		if n.transport == nil { // also where what could not be noted ends this goroutine: watchedStable.write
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
	r, err := n.stores.NewRaft(conf, fsm{n}, trans)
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
	behind := n.applier.progress.applied.Load() < newest.Index
	if !behind && (n.copying.mark == nil || !n.copying.mark.Copying) {
		return false, nil
	}
	return true, n.stores.CheckRestorable(newest.ID)
}

// raftNow returns Raft, or KindUnavailable while it is not running.
func (n *Node) raftNow() (*raft.Raft, error) {
	r := n.raft.Load()
	if r == nil {
		return nil, errors.New(errors.KindUnavailable, "node %s is starting: it waits for the other members", n.opts.ID)
	}
	return r, nil
}

// isClosing tells whether Close was called.
func (n *Node) isClosing() bool { return isClosed(n.closing) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Close hands leadership over if this node has it, stops everything and releases the
// data directory. The device stays open: it is the caller's.
func (n *Node) Close() error {
	var err error
	n.ended.Do(func() {
		n.handOver()
		close(n.closing)
		n.applier.end()
		n.applier.gate.liftAny()
		n.stores.Disarm()
		n.wg.Wait() // also run, so n.raft is final now
		if r := n.raft.Load(); r != nil {
			down := r.Shutdown()
			_ = n.transport.Close() // ends what raft waits for: an answer to a snapshot comes when the follower's copy is done
			err = down.Error()
			close(n.raftOver)
		}
		n.awaitCopy()
		n.reign.close()
		n.release()
	})
	return err
}

// handOver gives leadership to another voter, within four heartbeat timeouts or so.
func (n *Node) handOver() {
	if !n.isRaftLeader() || n.voterCount() < 2 || n.applier.dead.Load() != nil {
		return
	}
	if err := n.TransferLeadership(context.Background(), ""); err != nil {
		n.log.Warn("the others will elect a leader after the heartbeat timeout", "err", err)
	}
}

// release closes what open opened.
func (n *Node) release() {
	if n.stores != nil {
		if err := n.stores.Close(); err != nil {
			n.log.Warn("closing the raft log", "err", err)
		}
	}
	if n.lock != nil {
		n.lock.Close()
	}
}
