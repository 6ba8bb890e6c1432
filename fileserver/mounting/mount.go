package mounting

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fileserver"
	"dfs/fileserver/router"
	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/fuse"
	"dfs/fuse/activity"
	"dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/lockstate"
)

// Config says what to mount, and how.
type Config struct {
	Source string         // the cluster as the user wrote it; the mount table shows this text
	Target *config.Target // the nodes to connect to, and how
	Subdir string         // the directory to mount, as a clean absolute path
	Tree   string         // the name of the virtual tree at the mount's root; "": none
	Dir    string         // the mount point, from ResolvePoint
	Flags  uintptr        // MS_* flags of mount(2)

	Thin        bool // use the nodes' file service instead of a file server in this process
	TrueIDs     bool // the file service takes each caller for the user that the kernel names
	OnlyMe      bool
	BlockDevice bool
	IDMap       bool
	Trace       bool
	Guard       []string // see fuse.Options

	NoBlockDevice  bool // mount plainly, even where BlockDevice is the default
	SharedMappings bool // see fuse.Options

	DiscardUnsent bool // write no file's data to the local disk when the mount ends
	EndOnFence    bool // end the mount instead of opening a second session; see CheckEndOnFence

	Notify       bool     // raise inotify's events for the changes of other file servers; see CheckNotify
	NoNotify     bool     // raise none, even where that is the default; see notifiesOnDemand
	ReplayHelper []string // see replay.Options

	Memory      MemoryLimit
	CacheBytes  int64
	CacheBlocks int
	Wait        time.Duration // for the cluster, at the start
	Lease       time.Duration // 0: the cluster's default
	QuorumWait  time.Duration // 0: for ever
	StuckAfter  time.Duration // 0: never

	// Warn gets the warnings that cannot wait for the end of Start, one at a time. It may be nil.
	Warn func(text string)

	ended   func(cause error) // see fileserver.Options
	secrecy *secrecy
}

// Mount is a running mount.
type Mount struct {
	// Warnings are sentences for the user about a mount that works, but not quite as the user may expect.
	Warnings []string

	kernel  *fuse.Mount
	fs      fileSystem
	notify  notifying
	monitor *activity.Monitor
	log     *slog.Logger

	requests endRequests
	isThin   bool
}

// Start connects to the cluster and mounts it. The caller must call Wait.
func Start(ctx context.Context, c Config, log *slog.Logger) (*Mount, error) {
	c.StuckAfter = c.stuckAfter()
	c.QuorumWait = cmp.Or(c.QuorumWait, -1)
	if mayBeEncrypted := c.Target.Credentials != nil; mayBeEncrypted && !c.Thin {
		c.secrecy = new(secrecy)
		log = slog.New(discreetLog{log.Handler(), c.secrecy})
	}
	requests := endRequests{stuck: make(chan struct{}), shutdown: make(chan struct{}), fenced: make(chan error, 1)}
	c.ended = func(cause error) { requests.fenced <- cause }
	fsys, err := c.openOnceClocksAgree(ctx, log)
	if err != nil {
		log.Debug("the mount has failed", "error", err)
		return nil, c.explain(ctx, err)
	}
	unsentWarnings := c.unsentWarnings() // before the mount covers anything
	var kernel *fuse.Mount
	var notify notifying
	monitor := activity.NewMonitor()
	monitor.LogNode = uint64(router.AccessLogNode)
	fsys.setMonitor(monitor, c)
	monitor.Stuck = func() { close(requests.stuck) }
	monitor.End = sync.OnceFunc(func() { close(requests.shutdown) })
	routes, err := c.route(ctx, fsys, monitor)
	if err != nil {
		err = c.explain(ctx, err)
	} else {
		opt := fuse.Options{
			Source: c.Source, MountFlags: c.Flags, OnlyMe: c.OnlyMe, Uncached: c.Thin, BlockDevice: c.BlockDevice,
			DefaultPermissions: c.TrueIDs && !c.OnlyMe, IDMap: c.IDMap, PrefersBlockDevice: c.PrefersBlockDevice(),
			StuckAfter: c.StuckAfter, Guard: c.Guard, Trace: c.Trace, Monitor: monitor, Logger: log,
			SharedMappings: c.SharedMappings,
		}
		notify = fsys.subscribe(ctx, c, routes.Node, log)
		opt.Replay = notify.replay
		kernel, err = fuse.New(c.Dir, routes, opt)
	}
	if err != nil {
		notify.close()
		closing, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return nil, cmp.Or(err, fsys.Close(closing))
	}
	routes.SetKernel(kernel.Invalidator())
	fsys.SetKernel(kernel, routes.Node)
	c.BlockDevice = kernel.OnBlockDevice()
	warnings := slices.Concat(fsys.warnings(c), notify.warnings, unsentWarnings)
	m := &Mount{Warnings: warnings, kernel: kernel, fs: fsys, notify: notify, monitor: monitor, log: log,
		requests: requests, isThin: c.Thin}
	go m.watchLogind()
	return m, nil
}

// PrefersBlockDevice reports whether the mount has the type fuseblk.dfs by default. That needs root, and only a full,
// writable mount has anything for sync(2) to flush.
func (c Config) PrefersBlockDevice() bool {
	return !c.NoBlockDevice && os.Geteuid() == 0 && !c.Thin && c.Flags&unix.MS_RDONLY == 0
}

// stuckAfter leaves a request its wait for the cluster. One that may wait for ever is never stuck.
func (c Config) stuckAfter() time.Duration {
	if c.QuorumWait == 0 || c.StuckAfter == 0 {
		return 0
	}
	return c.QuorumWait + c.StuckAfter
}

// Connected reports whether the mount has a valid lease. A thin mount has no lease, and asks a node instead.
func (m *Mount) Connected() bool { return m.fs.connected() }

// Stats returns the mount's figures. It does not wait for the cluster.
func (m *Mount) Stats() activity.Stats { return m.monitor.Stats() }

// route finds the directory to mount.
func (c Config) route(ctx context.Context, fsys fileSystem, monitor *activity.Monitor) (*router.Router, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	owner := &fs.Caller{Check: true} // a file server in this process reads every block anyway
	if c.Thin {
		owner = processCaller()
	}
	if c.Thin && c.Target.Config != nil { // the certificate's subtree may be missing
		if _, err := fsys.GetAttr(ctx, owner, fs.RootIno); err != nil {
			return nil, err
		}
	}
	return router.New(ctx, fsys, router.Options{Subdir: c.Subdir, Tree: c.Tree, Owner: owner, Monitor: monitor})
}

func processCaller() *fs.Caller {
	c := &fs.Caller{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}
	groups, _ := os.Getgroups() // without them the caller has fewer rights, not more
	for _, g := range groups {
		c.Groups = append(c.Groups, uint32(g))
	}
	return c
}

func (c Config) open(ctx context.Context, log *slog.Logger) (fileSystem, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	host, _ := os.Hostname() // the name only labels the mount
	name := lockstate.MountName(host, c.Dir, os.Getpid())
	if c.Thin {
		opt := fileconn.Unrestricted()
		opt.Name = name
		opt.Ended = c.ended
		opt.MembersChanged = c.Target.RememberMembers
		remote, err := filerpc.Dial(ctx, c.Target.Addrs, c.QuorumWait, c.Target.Dial, opt)
		return thinClient{remote}, err
	}
	cl, err := cluster.Dial(c.Target.Addrs, cluster.Options{Log: log, Dialer: c.Target.Dial, OpensEarly: true})
	if err != nil {
		return nil, err
	}
	if err := cl.Refresh(ctx); errors.Is(err, errors.KindForeign) { // the retries below would hide this cause
		cl.Close()
		return nil, err
	}
	finishCheck := c.checkAdvertised(ctx, cl)
	unsent := c.unsentOptions()
	unsent.Cluster = cl.ID
	unsent.Encrypts = c.secrecy.isOn
	if c.secrecy.isOn() {
		go c.secrecy.learn(cl)
	}
	server, err := fileserver.Open(ctx, cl, c.Memory.fit(fileserver.Options{
		Name: name, TTL: c.Lease, MayBeAbsent: true, Logger: log,
		SessionFile: sessionFile(c.Dir), Unsent: &unsent, HasOneSession: c.EndOnFence, Ended: c.ended,
		FS: fs.Options{CacheBytes: c.CacheBytes, CacheBlocks: c.CacheBlocks, QuorumWait: c.QuorumWait,
			NoAtime: c.Flags&(unix.MS_NOATIME|unix.MS_RDONLY) != 0},
	}))
	finishCheck()
	if err != nil {
		cl.Close()
		return nil, err
	}
	return localServer{server, cl, c.EndOnFence, c.secrecy}, nil
}

func (s localServer) warnings(c Config) (list []string) {
	if clerk := s.Clerk(); c.Lease != 0 && c.Lease != clerk.Lease() {
		bound := "maximum"
		if c.Lease < clerk.Lease() {
			bound = "minimum"
		}
		list = append(list, fmt.Sprintf("the lease is %v, not %v: that is the cluster's %s", clerk.Lease(), c.Lease, bound))
	}
	if !c.BlockDevice && c.Flags&unix.MS_RDONLY == 0 && !umountHelperInstalled() {
		list = append(list, "umount(8) and a shutdown may not wait for unwritten data, because "+HelperDir+"/"+umountHelper+
			" is missing: run `dfs install-helpers` as root, or unmount with `dfs umount`")
	}
	return list
}
