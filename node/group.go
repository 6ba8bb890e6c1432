package node

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"dfs/blockstore"
	"dfs/blockstore/blockrpc"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore"
	"dfs/fs/filerpc"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/linkcheck"
	"dfs/internal/wire/clusterpb"
	"dfs/lockserver"
	"dfs/lockserver/lockrpc"
	"dfs/node/accounts"
	"dfs/node/autocheck"
	"dfs/node/encryption"
	"dfs/node/issuer"
	"dfs/node/jobs"
	"dfs/node/maintenance"
	"dfs/node/quotas"
	"dfs/node/reservations"
	"dfs/node/sessions"
	"dfs/node/shutdown"
	"dfs/node/snapshots"
	"dfs/node/storage"
	"dfs/node/upgrade"
	"dfs/node/watch"
)

// group is a node's part in one Raft group: the device, the replica on it, and the lock service.
type group struct {
	log     *slog.Logger
	machine *shutdown.Machine
	device  *device.Device
	peers   *cluster.Cluster // connections to the members, this node included
	replica *raftstore.Node
	locks   *lockserver.Server
	issuer  *issuer.Issuer   // nil without a credentials directory
	creds   *pki.Credentials // set with issuer

	encryption *encryption.Service // nil without an issuer or an unlocker

	snapshots *snapshots.Manager
	pool      groupPool
	quotas    *quotas.Service
	watcher   *watch.Watcher
	jobs      *jobs.Runner
	autoCheck *autocheck.Runner
	disks     *storage.Service // set before the node serves

	cancel       context.CancelFunc // of the background work; nil before start
	stopStandbys func()             // likewise
	wg           sync.WaitGroup
}

// openGroup opens the data directory and registers the group's services with h. After an error nothing stays open.
func openGroup(opt *Options, h *host) (*group, error) {
	g := &group{log: opt.Logger, machine: opt.Machine}
	err := g.openReplica(opt, h)
	if err == nil {
		err = g.openIssuer(opt, h)
	}
	if err == nil {
		err = g.register(opt, h)
	}
	if err != nil {
		_ = g.stop() // a replica that has not started has nothing to report
		g.close()
		return nil, err
	}
	return g, nil
}

func (g *group) openReplica(opt *Options, h *host) (err error) {
	opts := raftstore.Options{
		ID: opt.ID, Dir: opt.Data, Advertise: opt.Advertise, Bootstrap: opt.Bootstrap, Join: opt.Join,
		LogKind: opt.LogKind, CapacityBlocks: opt.CapacityBlocks, Limits: opt.Limits, Logger: opt.Logger, Fatal: opt.Fatal,
		Mux: h.mux, Dial: opt.Host.Dial, Seg: opt.Host.Seg, Power: opt.Host.Power,
		FoundingFeatures: blockstore.SupportedFeatures, Recall: g.Recall, Disk: opt.disk, AvoidsLeading: opt.AvoidsLeading,
	}
	// A start with a wrong id must not bind an empty directory to that id, so this comes before any write.
	if err := opts.CheckNames(); err != nil {
		return err
	}
	dir := filepath.Join(opt.Data, "blocks")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return errors.New(errors.KindOf(err), "the block directory: %w", err)
	}
	incarnation, err := raftstore.Incarnation(opt.Data, opt.ID)
	if err != nil {
		return err
	}
	deviceOptions := device.Options{
		NodeID: string(opt.ID), ClusterID: incarnation, Create: true, Logger: opt.Logger, Volume: opt.Host.Volume,
		Disk: opt.disk,
	}
	if g.device, err = device.Open(dir, deviceOptions); err != nil {
		return err
	}
	if g.peers, err = cluster.Dial([]string{opt.Advertise}, cluster.Options{Log: opt.Logger, Dialer: opt.Host.Dial}); err != nil {
		return err
	}
	h.reportChecksTo(g.peers, opt)
	opts.Failed = h.checks.Report
	opts.Device, opts.Peers = g.device, blockrpc.NewPeers(g.peers, func() string { return g.replica.ClusterID() })
	g.replica, err = raftstore.Open(opts)
	return err
}

func (g *group) register(opt *Options, server *host) (err error) {
	g.openEncryption(opt, server)
	options := blockrpc.ServerOptions{Node: opt.ID, Replica: g.replica, Peer: g.replica, Admin: g.adminNode(), Log: g.log}
	options.Hashes = g.replica.Auditor()
	options.ReadConns = server.reads
	options.Sessions = g
	locks := opt.Locks
	locks.Logger, locks.Read = g.log, g.replica.ReadLocal
	if g.locks, err = lockserver.NewServer(g.replica, locks); err != nil {
		return err
	}
	options.Absent = reservations.New(g.replica, g.locks, g.log)
	guarded := g.guardHistory(server)
	options.Replica = guarded
	blocks, err := blockrpc.NewServer(options)
	if err != nil {
		return err
	}
	blocks.Register(server)
	cluster.Register(server, blockrpc.NewInfoSource(options, g.replica.ClusterID, g.members))
	linkcheck.Register(server.life, server, opt.Host.Dial, g.linkPeers)
	lockrpc.Register(server, g.locks, g.replica.Leadership)
	sessions.Register(server, g.locks.Inspector(), g.replica.ReadLocal)
	sessions.RegisterFeed(server, g.locks, g.replica.ReadLocal)
	g.openWatcher(opt, server)
	g.jobs = jobs.New(jobs.Options{Node: string(opt.ID), Dir: filepath.Join(opt.Data, jobs.DirName), Replica: g.replica,
		AtLeader: maintenance.BackupJobs{Cluster: g.peers}.AtLeader, Worker: opt.Jobs, Log: g.log,
		IsEncrypted: func() bool { return g.encryption != nil && g.encryption.IsEnabled() },
		DriveSharer: func(dir string) string { return g.disks.DriveSharer(dir) }})
	g.jobs.Register(server)
	upgrade.Register(server, g.activator())
	g.openPool(opt, server)
	g.snapshots = snapshots.NewManager(g.replica, g.pool.leader, g.locks.Barrier, g.log)
	g.snapshots.Register(server)
	g.quotas = quotas.Register(server, g.replica, g.locks, g.activate(blockstore.FeatureQuotas), g.peers, g.log)
	g.openAccounts(server, guarded.age)
	g.openAutoCheck(opt, server)
	maintenance.Register(server, g.replica, g.log)
	server.each(filerpc.NewChecker(g.replica, g.device).WithPool(g.peers).Register)
	return nil
}

func (g *group) openAccounts(server *host, age func() clusterpb.Age) {
	server.logins.Replica = g.replica
	server.logins.ClusterID = g.replica.ClusterID
	activateLinks := func(ctx context.Context) error { // a link is not worth the session of a sleeping laptop
		return g.activator().Activate(ctx, upgrade.Request{Features: blockstore.FeaturePublicLinks, WaitsForAbsent: true})
	}
	accounts.Register(server, accounts.Options{Replica: g.replica, Activate: g.activate(blockstore.FeatureAccounts),
		ActivateLinks: activateLinks, Age: age, Verifier: &server.logins, Peers: g.peers, Quotas: g.quotas, Log: g.log})
}

func (g *group) activator() upgrade.Activator {
	return upgrade.Activator{Replica: g.replica, Locks: g.locks, Log: g.log}
}

// activate returns the activation of a service's own feature. The lock service need not exist yet.
func (g *group) activate(feature blockstore.Features) func(context.Context) error {
	return func(ctx context.Context) error {
		return g.activator().Activate(ctx, upgrade.Request{Features: feature})
	}
}

// Recall implements blockrpc.ServerOptions.Sessions. It is called when the store is full.
func (g *group) Recall(ctx context.Context) error {
	g.locks.KeptOrphans().Release(ctx)
	return g.locks.Recall(ctx)
}

// members returns the member list for clients, and the log index that dates it.
func (g *group) members() ([]cluster.Member, uint64) {
	var list []cluster.Member
	for _, m := range g.replica.Members() {
		list = append(list, cluster.Member{Node: m.ID, Address: m.Address, Voter: m.Voter})
	}
	return list, g.replica.Applied()
}

// start runs the replica, the lock service and the services' background work.
func (g *group) start(fatal func(error)) error {
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	g.stopStandbys = g.runStandbys()
	g.wg.Go(func() { g.watcher.Run(ctx) })
	g.wg.Go(func() { g.jobs.Run(ctx) })
	g.startLeaderWork(ctx)
	g.wg.Go(func() {
		if err := g.locks.Run(ctx); err != nil && ctx.Err() == nil {
			fatal(err)
		}
	})
	if g.issuer != nil {
		g.wg.Go(func() { g.issuer.Run(ctx) })
	}
	if g.encryption != nil {
		g.wg.Go(func() { g.encryption.ConfirmRoster(ctx) })
	}
	return g.replica.Start(ctx)
}

// stop ends the background work and closes the replica, which first hands its leadership over. The device stays open
// for calls in flight.
func (g *group) stop() error {
	if g.cancel != nil {
		g.cancel()
		g.stopStandbys()
	}
	if g.replica == nil {
		return nil
	}
	return g.replica.Close()
}

// close releases what stop has left open.
func (g *group) close() {
	if g.device != nil {
		if err := g.device.Close(); err != nil {
			g.log.Warn("closing the block files", "error", err)
		}
	}
	if g.peers != nil {
		g.peers.Close()
	}
	g.wg.Wait()
}
