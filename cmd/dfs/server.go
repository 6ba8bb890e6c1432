package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/spf13/cobra"

	"dfs/backup/repo/unattended"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/cmd/dfs/cli/devcluster"
	"dfs/cmd/dfs/cli/gcpace"
	"dfs/host/setup"
	"dfs/host/systemd"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/net/localuser"
	"dfs/internal/net/mux"
	"dfs/internal/net/transport"
	"dfs/node"
	"dfs/node/observe/console"
	"dfs/node/observe/web"
	"dfs/node/shutdown"
	"dfs/node/standby"
)

// serverStopWait bounds a clean stop of a node.
const serverStopWait = 25 * time.Second

// The bounds of --heartbeat-timeout.
const (
	heartbeatTimeoutMin = 100 * time.Millisecond
	heartbeatTimeoutMax = 10 * time.Second
)

type serverFlags struct {
	id, listen, advertise, data, bootstrap, join string
	log, logLevel, allowIDs, debug               string
	capacity, logFormat, http                    string
	limits                                       raftstore.Limits
	insecure, storage, avoidLeading              bool
	disks                                        []string
	eraseAfter                                   time.Duration
}

func newServerCommand() *cobra.Command {
	var f serverFlags
	c := &cobra.Command{
		Use:   "server",
		Short: "run a node of a cluster",
		Long: `Run a node in the foreground: a member, or with --storage a storage node.

A member votes, and keeps a replica of the store in --data. The store has all names and small files, and without a
pool also the large files. A member may have pool disks too. A storage node has only pool disks.

The pool spreads files of 64 KiB or more over the disks of all nodes, with each piece on several nodes. Give a node
its disks with --disk or "dfs disk add", and then run "dfs pool enable --parity 1" once for the cluster.

A node that dfs init or dfs join has made needs only --config, and the service dfs.service runs it that way. It uses
TLS. Flags override its settings, except that --disk adds to its disks.

With --id and --data instead, the node is plain: neither encrypted nor authenticated. Start each of a plain cluster's
first members with the same --bootstrap list; the list is ignored once the node belongs to a cluster. Start a further
node with --join. A member must then be added by "dfs node add"; a storage node adds itself.`,
		Example: `  dfs server --config /etc/dfs
  dfs server --id a --listen 10.0.0.1:7470 --data /srv/dfs --disk /srv/disk1 --insecure-listen \
      --bootstrap a=10.0.0.1:7470,b=10.0.0.2:7470,c=10.0.0.3:7470
  dfs server --id d --listen 10.0.0.4:7470 --data /srv/dfs --insecure-listen --join 10.0.0.1:7470
  dfs server --storage --id e --listen 10.0.0.5:7470 --data /srv/dfs --disk /srv/disk1 --insecure-listen \
      --join 10.0.0.1:7470`,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			configured, err := f.takeConfig(c)
			if err != nil {
				return err
			}
			return runServer(c.Context(), f, configured)
		},
	}
	f.register(c)
	return c
}

func (f *serverFlags) register(c *cobra.Command) {
	addConfigFlag(c.Flags())
	c.Flags().StringVar(&f.id, "id", "", "this node's name in the cluster (needed without a configuration)")
	c.Flags().StringVar(&f.listen, "listen", "127.0.0.1:7470", "host:port to listen on")
	c.Flags().StringVar(&f.advertise, "advertise", "", "host:port at which the others reach this node (default: --listen)")
	c.Flags().StringVar(&f.data, "data", "", "the directory for the node's state and a member's store (needed without a configuration)")
	addDiskFlag(c, &f.disks)
	addEraseFlag(c, &f.eraseAfter)
	c.Flags().BoolVar(&f.storage, "storage", false, "run a storage node: pool disks, but no replica and no vote")
	c.Flags().StringVar(&f.bootstrap, "bootstrap", "", "the first members, the same list on each: a=host:port,b=host:port,…")
	c.Flags().StringVar(&f.join, "join", "", "members of the cluster to join: host:port,…")
	c.Flags().StringVar(&f.log, "raft-log", string(raftstore.LogSeg), "the Raft log store: seglog or boltdb")
	c.Flags().StringVar(&f.capacity, "capacity", "", "an upper bound of the store's capacity, not the pool's, such as 100G (default: what the smallest member's --data allows)")
	sizeVar(c.Flags(), &f.limits.CheckpointBytes, "checkpoint", "256M", "amount of log between checkpoints, which bounds the replay after a crash")
	sizeVar(c.Flags(), &f.limits.TrailingBytes, "keep-log", "128M", "amount of older log to keep, so that nodes can catch up after downtime")
	durationVar(c.Flags(), &f.limits.HeartbeatTimeout, "heartbeat-timeout", 800*time.Millisecond,
		"how long the leader may be silent before an election; raise it on every node if disks or network are slow")
	addAvoidLeadingFlag(c, &f.avoidLeading)
	c.Flags().StringVar(&f.allowIDs, "allow-ids", "", "user and group ids that thin clients may claim: all, or a list such as 0,1000-2000 (default: none, they act as nobody)")
	c.Flags().BoolVar(&f.insecure, "insecure-listen", false, "open a plain node to other users, and allow --listen beyond loopback: anyone who connects has all access")
	addDebugFlag(c, &f.debug)
	c.Flags().StringVar(&f.logLevel, "log-level", "info", "debug, info, warn or error")
	c.Flags().StringVar(&f.logFormat, "log-format", "text", "text or json")
	addHTTPFlag(c.Flags(), &f.http, "the web console, /metrics, /healthz and /readyz")
}

// runServer runs a node until ctx ends. configured is nil for a plain node.
func runServer(ctx context.Context, f serverFlags, configured *config.Config) error {
	ctx, cancel := devcluster.WithLifeline(ctx)
	defer cancel()
	log, err := newLogger(f.logLevel, f.logFormat)
	if err != nil {
		return err
	}
	opt, err := f.options()
	if err != nil {
		return usageError{err}
	}
	opt.Data = subdir.Store.Follow(opt.Data)
	if err := checkDataMounted(opt.Data); err != nil {
		return err
	}
	isPrivate := configured == nil && !f.insecure
	if configured != nil {
		if err := setup.Configure(&opt, configured); err != nil {
			return err
		}
	} else if isPrivate && !parse.IsLoopback(parse.Host(opt.Listen)) {
		return usageError{fmt.Errorf("--listen %s is not localhost or a loopback IP address: traffic is not encrypted or "+
			"authenticated, so listening there needs --insecure-listen, on a network you trust; dfs init makes a cluster with TLS", opt.Listen)}
	}
	transport.LoadHosts(hostsDir(opt, configured))
	if err := checkReachable(ctx, opt, log); err != nil {
		return usageError{err}
	}
	if isPrivate {
		opt.Host.Listen = listenPrivately(log)
	}
	opt.Logger = log
	opt.Machine = shutdown.NewMachine(systemd.NodeMachineShutsDown)
	if err := serveDebug(f.debug); err != nil {
		return err
	}
	server, err := listenHTTP(web.Options{Addr: f.http, Credentials: opt.Credentials, Names: []string{opt.Listen, opt.Advertise},
		IsPrivate: isPrivate, Log: log})
	if err != nil {
		return err
	}
	if opt.Storage {
		return serveStorage(ctx, opt, configured, server)
	}
	gcpace.ForNode()
	opt.StartStandby = standby.InChild("dfs", standbyCommand, f.logLevel, f.logFormat)
	return serveNode(ctx, opt, configured, server)
}

// listenPrivately opens a plain node's port for its own user only.
func listenPrivately(log *slog.Logger) func(string) (net.Listener, error) {
	return func(addr string) (net.Listener, error) {
		l, err := transport.Listen(addr)
		if err != nil {
			return nil, err
		}
		return localuser.Guard(l, log, func(conn net.Conn) { mux.RefuseCalls(conn, localuser.Refusal) }), nil
	}
}

// serveNode runs a node until ctx ends or the node fails. server is nil without --http.
func serveNode(ctx context.Context, opt node.Options, configured *config.Config, server *web.Server) error {
	var events console.Events
	if server != nil {
		opt.Logger = events.Tee(opt.Logger)
	}
	log := opt.Logger
	end := newEnding()
	opt.Fatal = end.fail
	if err := openStore(ctx, &opt, configured, server, &events); err != nil && ctx.Err() != nil {
		log.Info("stopping")
		return nil
	} else if err != nil {
		return explainLostAddress(ctx, err, opt, configured)
	}
	opt.Jobs = unattended.NewWorker(opt)
	opt.AlarmDir = alarmDir(configured)
	if opt.AlarmDir != "" && setup.IsEncrypted(configured) {
		opt.PasswordDir = passwordDir
	}
	started := systemd.ExtendStart(log)
	running, err := node.Start(opt)
	started()
	if err != nil {
		err = end.explain(ctx, err, opt, configured, nil)
		return explainLostAddress(ctx, err, opt, configured)
	}
	markOutdated(opt, false)
	log.Info("node is up", "id", opt.ID, "listen", opt.Listen, "data", opt.Data, "tls", configured != nil)
	if server != nil {
		stopConsole, err := addConsole(ctx, server, running, opt, &events)
		if err != nil {
			return err
		}
		defer stopConsole()
		startHTTP(server, running.Stats, running.Admit, log)
		defer server.Close()
	}
	// The probe is Status, which takes the locks of the Raft log, the state machine and the device, and queries the
	// data's file system.
	go systemd.Supervise(ctx, func() systemd.Health { return healthOf(running.Replica().Status()) }, log)
	go keepHosts(ctx, opt, configured, running.Peers)
	go setup.WatchAddress(ctx, running.Replica(), cmp.Or(opt.Advertise, opt.Listen), configured, log)
	if configured != nil {
		go setup.Attend(ctx, running.Replica(), configured, log)
	}
	return end.explain(ctx, awaitStop(ctx, end.fatal, running, log), opt, configured, running)
}

// options parses the flags. It asks neither the network nor the disk.
func (f *serverFlags) options() (opt node.Options, err error) {
	opt = node.Options{ID: blockstore.NodeID(f.id), Data: f.data, LogKind: raftstore.LogKind(f.log), Limits: f.limits}
	opt.AvoidsLeading = f.avoidLeading
	switch heartbeat := f.limits.HeartbeatTimeout; {
	case f.id == "" || f.data == "":
		return opt, errors.New("--id and --data are needed, or a configuration from dfs init or dfs join")
	case f.bootstrap != "" && f.join != "":
		return opt, errors.New("--bootstrap and --join exclude each other")
	case f.limits.CheckpointBytes < 1<<20 || f.limits.TrailingBytes < 1<<20:
		return opt, errors.New("--checkpoint and --keep-log must be 1M at least")
	case heartbeat < heartbeatTimeoutMin || heartbeat > heartbeatTimeoutMax:
		return opt, fmt.Errorf("--heartbeat-timeout %v is outside %v to %v; write it with a unit, such as 800ms or 2s",
			heartbeat, heartbeatTimeoutMin, heartbeatTimeoutMax)
	}
	if f.capacity != "" {
		bytes, err := parse.Size(f.capacity)
		if err != nil {
			return opt, fmt.Errorf("--capacity: %w", err)
		}
		if opt.CapacityBlocks = uint64(bytes) / 4096; opt.CapacityBlocks == 0 {
			return opt, fmt.Errorf("--capacity %s is less than a block", f.capacity)
		}
	}
	if _, err := web.CheckAddress(f.http, true); f.http != "" && err != nil {
		return opt, err
	}
	ids, err := parse.IDs(f.allowIDs)
	if err != nil {
		return opt, fmt.Errorf("--allow-ids %q: %w", f.allowIDs, err)
	}
	if ids != nil {
		opt.Identity = func(uid, gid uint32) bool { return ids.Contains(uid) && ids.Contains(gid) }
	}
	err = cmp.Or(f.parseAddresses(&opt), f.parseDisks(&opt))
	return opt, err
}

// parseAddresses fills in the node's own addresses and those of its peers.
func (f *serverFlags) parseAddresses(opt *node.Options) (err error) {
	if opt.Listen, err = parse.ListenAddress(f.listen); err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	if f.advertise != "" {
		if opt.Advertise, err = parse.Address(f.advertise); err != nil {
			return fmt.Errorf("--advertise: %w", err)
		}
	}
	if f.join != "" {
		if opt.Join, err = parse.Addresses(f.join); err != nil {
			return fmt.Errorf("--join: %w", err)
		}
	}
	if f.bootstrap == "" {
		return nil
	}
	members, err := parse.Members(f.bootstrap)
	if err != nil {
		return fmt.Errorf("--bootstrap: %w", err)
	}
	opt.Bootstrap = map[blockstore.NodeID]string{}
	for id, addr := range members {
		opt.Bootstrap[blockstore.NodeID(id)] = addr
	}
	if listed := members[f.id]; parse.SameAddress(listed, cmp.Or(opt.Advertise, opt.Listen)) {
		opt.Advertise = listed // the members know each other by the list's spelling
	}
	return nil
}
