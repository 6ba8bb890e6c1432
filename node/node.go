// Package node is the server process, dfs server. It builds, starts and stops a node: its port, its replica and its
// services. The dfs command and the tests use the same wiring. The services that are no layer of their own lie below:
//
//	snapshots, jobs, autocheck    what runs on a schedule: snapshots, backups and checks
//	accounts, quotas              the household's accounts and public links; the limits of directories
//	storage, poolleader, standby  this node's pool disks; placing and healing the pool's data; the store's second copy
//	issuer, encryption, unlock    certificates; encryption at rest; unlocking after a boot
//	watch                         notices problems, and sends their notifications
//	observe                       metrics, notifications and the web console
package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/space/diskspace"
	"dfs/lockserver"
	"dfs/node/jobs"
	"dfs/node/observe/web"
	"dfs/node/shutdown"
	"dfs/node/standby"
	"dfs/node/storage"
	"dfs/node/unlock"
	"dfs/pool/disk"
	"dfs/wal/seglog"
)

// Options says what a node is.
type Options struct {
	ID        blockstore.NodeID
	Listen    string // host:port
	Advertise string // host:port at which the others reach it; "": Listen
	Data      string // the data directory, made if missing
	Bootstrap map[blockstore.NodeID]string
	Join      []string
	LogKind   raftstore.LogKind
	// CapacityBlocks, if not 0, is an upper bound of the measured capacity.
	CapacityBlocks uint64
	// Limits bounds what the replica uses; zero fields stand for their defaults.
	Limits raftstore.Limits
	// AvoidsLeading makes the node hand the leadership on when another voter can take it.
	AvoidsLeading bool
	// Locks configures the lock service. The node sets its Logger and Read.
	Locks lockserver.Options
	// Identity says which claimed ids of thin clients are believed; nil: none.
	Identity func(uid, gid uint32) bool
	// CacheBytes bounds the cache of the node's own file server, which runs once a thin client comes.
	CacheBytes int64

	// Disks are absolute paths of pool disks to add. The node also opens the disks that it remembers.
	Disks []string
	// EraseAfter is that of storage.Options.
	EraseAfter time.Duration
	// Storage marks the options of a storage node, which StartStorage runs.
	Storage bool
	// NarrowAfter is that of poolleader.Options.
	NarrowAfter time.Duration

	// StartStandby starts a standby of the store. With nil, the node keeps none.
	StartStandby standby.Starter
	// Jobs does the work of backup jobs. With nil, the node takes none.
	Jobs jobs.Worker
	// AlarmDir and PasswordDir are those of watch.Options.
	AlarmDir, PasswordDir string

	// Credentials, if not nil, make every connection TLS. They must have the node's role and name ID.
	Credentials *pki.Credentials

	// Unlocker, if not nil, keeps the keys of an encrypted cluster. Data is then the directory that has the data.
	Unlocker *unlock.Unlocker

	// Host is what the node stands on; the zero value is this machine.
	Host Host
	// Machine tells the node of a shutdown. It may be nil.
	Machine *shutdown.Machine

	Logger *slog.Logger
	// Fatal is called once when this node must stop (a failed disk, an entry it cannot decode, a listener that ended).
	Fatal func(error)

	disk *diskspace.Owner // of a member's data directory; Start sets it
}

func (opt *Options) complete() {
	opt.Advertise = cmp.Or(opt.Advertise, opt.Listen)
	if fatal := opt.Fatal; fatal != nil { // the host, the replica and the lock service may each fail
		var once sync.Once
		opt.Fatal = func(err error) { once.Do(func() { fatal(err) }) }
	}
}

// Host is the network, the disk and the clock of a node. A nil field is the machine's; tests simulate them.
type Host struct {
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	Volume device.Volume    // the data files
	Seg    seglog.Options   // the Raft log
	Power  raftstore.Power  // of the small files that stay on the machine
	Disks  disk.Machine     // the pool disks
	Now    func() time.Time // stamps the files of thin clients
}

func (h *Host) listen(addr string) (net.Listener, error) {
	if h.Listen != nil {
		return h.Listen(addr)
	}
	return transport.Listen(addr)
}

func (h *Host) diskOwner(data string) *diskspace.Owner {
	if h.Seg.FS != nil {
		return diskspace.NewSimulatedOwner(h.Seg.FS.FreeBytes)
	}
	return diskspace.NewOwner(data)
}

// Node is a running node: a host on the network, the Raft group that it serves, and a file service for thin clients.
type Node struct {
	host  *host
	group *group
	files *fileService
	disks *storage.Service
	dial  cluster.Dialer
}

// Start opens the data directory and starts serving. It returns once the node listens, which is
// before it has found the others.
func Start(opt Options) (*Node, error) {
	opt.complete()
	if IsStorageDir(opt.Data) {
		return nil, errors.New(errors.KindInvalid,
			"%s is the data directory of a storage node: add --storage, or give another with --data", opt.Data)
	}
	if err := checkNoStandby(opt.Data); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(opt.Data, 0o700); err != nil {
		return nil, errors.New(errors.KindOf(err), "the data directory: %w", err)
	}
	h, err := openHost(&opt)
	if err != nil {
		return nil, err
	}
	opt.disk = opt.Host.diskOwner(opt.Data)
	opt.disk.MakeRoom(0)
	g, err := openGroup(&opt, h)
	if err != nil {
		h.close(context.Background())
		return nil, opt.disk.Explain(err)
	}
	n := &Node{host: h, group: g, files: newFileService(&opt, g.peers), dial: opt.Host.Dial}
	h.each(n.files.rpc.Register)
	h.logins.Files = n.files.rpc.Files
	web.RegisterVisitors(h, opt.Credentials, n.Admit)
	if n.disks, err = openDisks(&opt, h, g.peers, g.replica.Applied); err != nil {
		return nil, cmp.Or(err, n.Close(context.Background()))
	}
	g.disks = n.disks
	h.serve(opt.Fatal)
	if err := g.start(opt.Fatal); err != nil {
		return nil, cmp.Or(err, n.Close(context.Background()))
	}
	n.disks.Start()
	return n, nil
}

// Replica is the node's replica of the block store.
func (n *Node) Replica() *raftstore.Node { return n.group.replica }

// Peers returns the addresses of the members and of the pool's nodes. An address may appear twice.
func (n *Node) Peers() (addrs []string) {
	for _, m := range n.Replica().Members() {
		addrs = append(addrs, m.Address)
	}
	n.Replica().View(func(s *blockstore.State, _ uint64) {
		for _, peer := range s.Pool().Nodes {
			addrs = append(addrs, peer.Address)
		}
	})
	return addrs
}

// Admit is the web.Admit of this node.
func (n *Node) Admit(ctx context.Context, p pki.Peer, _ []*x509.Certificate) (pki.Identity, error) {
	return n.host.admit(ctx, p)
}

// Close stops the node: the file service flushes and ends its session, then the replica hands over and closes. Bounded by ctx.
func (n *Node) Close(ctx context.Context) error {
	filesErr := n.files.close(ctx)
	groupErr := n.group.stop()
	n.host.close(ctx)
	if n.disks != nil {
		n.disks.Close()
	}
	n.group.close()
	return cmp.Or(filesErr, groupErr)
}
