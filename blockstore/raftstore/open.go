package raftstore

import (
	"log/slog"
	"os"
	"path/filepath"

	"golang.org/x/sync/semaphore"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/logcut"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/blockstore/raftstore/internal/standby"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/space/diskspace"
)

// open opens the data directory and builds the node's parts. It records here from which index the device is
// readable, because reads may arrive before raft runs.
func (n *Node) open() (err error) {
	if n.lock, err = lockDir(n.opts.Dir); err != nil {
		return err
	}
	n.adoptDisk()
	if err := n.openIdentity(); err != nil {
		return err
	}
	if err := n.openStores(); err != nil {
		return err
	}
	if n.applier, err = applier.New(n.device, n.log, n.opts.Fatal, n.life.closing); err != nil {
		return err
	}
	n.applier.Reload = n.reload
	last, lastTerm, err := n.stores.LastEntry()
	if err != nil {
		return err
	}
	n.applier.Start(last, lastTerm)
	if err := n.openReplica(); err != nil {
		return err
	}
	n.buildParts()
	n.retention.setKeepBytes()
	n.disk.owner.SetStore(n.disk.figures)
	_, _ = n.disk.owner.Measure() // tendLoop reports a failure
	return nil
}

// adoptDisk fits the log to its disk.
func (n *Node) adoptDisk() {
	o := &n.opts
	if o.Disk == nil {
		o.Disk = diskspace.NewSimulatedOwner(func() (int64, error) {
			u, err := n.device.Usage()
			return int64(u.Free), err
		})
	} else if o.Seg.SegmentBytes == 0 {
		o.Seg.SegmentBytes = o.Disk.SegmentBytes()
	}
	o.Seg.Disk = o.Disk
}

func (n *Node) openIdentity() error {
	o := &n.opts
	record, err := identity.Load(o.Dir, o.ID)
	if err != nil {
		return err
	}
	if _, err := logcut.Finish(o.Dir, record); err != nil {
		return err
	}
	switch hasPeers := len(o.Bootstrap)+len(o.Join) > 0; {
	case record.Cluster == "" && !hasPeers:
		return errors.New(errors.KindInvalid, "data directory %s belongs to no cluster: start the node with the list of the "+
			"first members (--bootstrap), or with a member to join (--join)", o.Dir)
	case record.Cluster != "" && hasPeers:
		n.log.Info("this node belongs to a cluster already; the bootstrap and join options are ignored", "cluster",
			record.Cluster)
	}
	n.discovery = &identity.Discovery{Self: identity.NewSelf(o.Dir, record, n.commitFile), Advertise: o.Advertise,
		Bootstrap: o.Bootstrap, Join: o.Join, Dial: o.Dial, Log: n.log, AvoidsLeading: o.AvoidsLeading,
		Founding: o.FoundingFeatures & blockstore.SupportedFeatures}
	return nil
}

func (n *Node) openStores() (err error) {
	self := n.discovery.Self
	n.stores, err = raftlog.OpenStores(raftlog.Config{
		Dir: n.opts.Dir, Kind: n.opts.LogKind, Seg: n.opts.Seg, Power: n.opts.Power, DiskDeadline: n.limits.DiskDeadline,
		Logger: n.log, SnapshotLogger: newRaftLogger(n.log, "snapshots"), Closing: n.life.closing, RaftEnded: n.life.raftOver,
		Promised: self.Record().Lives, MarkPromised: self.MarkPromised, Fail: n.storeFailed,
		Needed:       func(oldest uint64) uint64 { return min(n.retention.neededLog(oldest), n.feeder.NeededLog(oldest)) },
		BeforeAppend: n.beforeAppend,
	})
	if err != nil {
		return err
	}
	return n.stores.CheckState()
}

// openReplica builds the view of the cluster, the reader and package replsync's mechanisms.
func (n *Node) openReplica() (err error) {
	o, l := &n.opts, n.limits
	n.clusterView = &clusterView{id: o.ID, raft: n.raft.Load, self: n.discovery.Self, applier: n.applier}
	n.reader = &reader{view: n.clusterView, applier: n.applier, dev: n.device, blocks: n.device, wait: l.ReadWait,
		readBytes: &n.meters.readBytes}
	n.replica, err = replsync.New(n.life.ctx, replsync.Config{
		Dir: o.Dir, Device: n.device, Fetcher: n.feeder.Beside(n.fetcher), Applier: n.applier, Stores: n.stores,
		Discovery: n.discovery, Logger: n.log, RepairAddresses: n.feeder.Addresses,
		Limits: replsync.Limits{CatchUpParallel: l.CatchUpParallel, CatchUpPending: l.CatchUpPending,
			CatchUpStepBytes: l.CatchUpStepBytes,
			CheckpointBytes:  l.CheckpointBytes, ScrubBytesPerSecond: l.ScrubBytesPerSecond, ScrubPause: l.ScrubPause},
		Commit: n.commitFile, PeerAddresses: n.peerAddresses, WaitReadable: n.waitReadable,
		LeaderAddress: func() string { return n.Leadership().Address },
	})
	if err != nil {
		return err
	}
	n.reader.repairer, n.peerService = n.replica.Repairer, n.replica.Source
	n.feeder.Node = standby.Node{Applier: n.applier, Stores: n.stores, Self: n.discovery.Self, Source: n.replica.Source,
		Members: n.configuration, Closing: n.life.closing}
	return nil
}

// buildParts builds the remaining parts. Each uses only those before it.
func (n *Node) buildParts() {
	o, limits, log, view, a, copier := &n.opts, n.limits, n.log, n.clusterView, n.applier, n.replica.Copier
	n.elections, n.followers = raftnet.NewElections(limits.HeartbeatTimeout, n.raft.Load, log), new(raftnet.Followers)
	n.disk = &localDisk{owner: n.opts.Disk, view: view, applier: a, stores: n.stores, copier: copier,
		dev: n.device, bound: o.CapacityBlocks, limits: limits, log: log, longLog: make(chan struct{}, 1)}
	kept := &retention{view: view, stores: n.stores, followers: n.followers, copier: copier, dev: n.device,
		limits: limits, log: log}
	n.proposer = &proposer{view: view, applier: a, limits: limits, closing: n.life.closing, raftOver: n.life.raftOver,
		disk: n.disk, standbys: &n.feeder, inFlight: semaphore.NewWeighted(limits.InFlightBytes)}
	n.prover.commit = n.commitOwn
	n.membership = &membership{view: view, proposer: n.proposer, applier: a, discovery: n.discovery, peers: n.fetcher,
		followers: n.followers, heartbeat: limits.HeartbeatTimeout, admitting: semaphore.NewWeighted(1),
		transport: func() *raftnet.Transport { return n.transport }}
	n.holder = &holder{view: view, applier: a, limit: limits.HoldMax,
		intake: &intake{life: n.life.ctx, disk: n.disk, applier: a, stores: n.stores, copier: copier, limits: limits, log: log}}
	n.checkpointer = &checkpointer{view: view, applier: a, stores: n.stores, elections: n.elections, limits: limits, log: log,
		disk: n.disk, kept: kept, closing: n.life.closing, turn: make(chan struct{}, 1)}
	n.heldSpace = &heldSpace{view: view, proposer: n.proposer, applier: a, dev: n.device, peers: n.fetcher,
		checkpoint: n.Checkpoint, log: log}
	n.retention = kept
	n.capacity = &capacity{view: view, proposer: n.proposer, disk: n.disk, peers: n.fetcher, dir: o.Dir,
		recall: o.Recall, log: log, wake: make(chan struct{}, 1), poll: make(chan struct{}, 1)}
	n.reign = &reign{view: view, proposer: n.proposer, membership: n.membership, applier: a, onLead: n.capacity.kick, log: log,
		watchers: map[chan blockstore.Leadership]struct{}{}}
}

func (n *Node) fsm() fsm { return fsm{n.clusterView, n.applier, n.replica.Copier, n.stores} }

// commitFile makes a change of one of this node's small files.
func (n *Node) commitFile(change func() error) error {
	n.opts.Disk.MakeRoom(0)
	return raftlog.Commit(n.opts.Power, change)
}

// storeFailed stops the node after a failure of one of its stores.
func (n *Node) storeFailed(err error) {
	if a := n.applier; a != nil {
		go a.Die(err)
		return
	}
	go n.opts.Fatal(err)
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

// releaseDir closes whichever of a data directory's stores and lock were opened.
func releaseDir(stores *raftlog.Stores, lock *os.File, log *slog.Logger) {
	if stores != nil {
		if err := stores.Close(); err != nil {
			log.Warn("closing the raft log", "err", err)
		}
	}
	if lock != nil {
		lock.Close()
	}
}
