// Package storage runs the pool disks of one node. It reports them to the leader, serves their slots, and keeps each
// disk equal to what the committed table says. pull.go rebuilds copies and shards, and pacer.go limits its speed.
//
// # Contract
//
// The node punches only slots that the table calls free, and zeros that are no part of any slot. It deletes a copy only
// on the leader's order, and reports a copy that the table does not list. Each time a disk is opened, all its copies
// are compared with the table, because the disk may have been rolled back. Absent and damaged slots are reported as
// missing, and pulled from other copies. A clone also reports a backlog until it has been scrubbed.
//
// A disk is remembered before it takes data, and only Add formats a remembered path again. Only Add takes a disk
// from another node, too. No fault of a pool disk stops the node.
// While the table does not change, a disk sees one read a day between scrubs, unless it is slow (speed.go).
//
// # Erasing
//
// A free slot or a discarded copy stays on the disk for Options.EraseAfter, because a power cut may still take the entry
// from stores whose drives lie about flushes. A disk that is short of space or draining does not wait (erasures.go).
// Reports count the waiting bytes as free, and as no backlog. Just before it erases, the node reads the segment from the
// members' tables, and two of them must agree (erase.go). No lack of space skips that.
// Nothing is erased beyond the index that a standby of the store has synced, unless that standby has stopped and the disk
// needs the space.
// Nothing is erased while the leader calls the store old, which it concludes from the disks' frontiers (oldstore.go).
// One file is deleted without an order, a wait or the members' agreement: another store's copy that is in the way of
// healing, once the pool is resumed (namesake.go).
//
// # Encrypted disks
//
// A new disk of an encrypted cluster becomes a vault. Its key is wrapped for the recovery key, and then committed to the
// catalog, before the disk has a label (keys.go). A locked disk is identified by its sentinel, and is reported as locked
// until the kernel has its key. It never has a keeper, so nothing takes it for an empty disk.
//
// # Wrong parity
//
// A parity shard has checksums of its own, so parity that was encoded wrongly fits them. A scrub therefore pulls the
// slot's blocks, encodes them again, and replaces parity that differs (parity.go). That never harms a good byte:
//
//   - Each pulled block fits the writer's checksum, and the new parity is test-decoded. A slot has only one right parity,
//     so different parity is wrong. If a block is unreadable, nothing is compared or written. Data shards never change.
//   - The disk replaces the parity only if it holds that slot, with the same owner, mask and checksums of blocks. A slot
//     is written once, so an outdated table or a deposed leader can at most name sources that fail.
//   - A crash may tear the replaced slot. A torn row fails its checksum, and is repaired like rot. A slot that is still
//     the old one is not marked as compared, so the next pass replaces it.
//   - The sources serve ordinary reads, which every release with parity knows.
//
// The comparison reads each slot's data once more for each parity shard, over the network. Right parity stays right as
// long as it fits its checksums. So a periodic pass compares each slot only once, and the copy's summary records that.
//
// Lock order: Service.changing, Service.mu, keeper.mu. Nothing blocks under the last two.
package storage

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"dfs/internal/auth/vault"
	"dfs/internal/net/cluster"
	"dfs/internal/space/diskspace"
	"dfs/internal/vocab/selfcheck"
	"dfs/internal/wire/poolpb"
	"dfs/pool"
	"dfs/pool/disk"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/stripe"
	"dfs/pool/table"
)

// Cluster is the rest of the cluster. Connect returns the real one.
type Cluster interface {
	// ID waits for a leader, and returns the cluster's id.
	ID(ctx context.Context) (string, error)
	// Report makes one attempt to call the leader, and returns the leader's term too.
	Report(ctx context.Context, req *poolpb.ReportRequest) (reply *poolpb.ReportResponse, term uint64, err error)
	// Members returns the members and the leader's address, from memory. The address is empty if it is unknown.
	Members() (members []cluster.Member, leader string)
	// Segment returns a segment of one member's table, or nil, and the index of that table. It makes one attempt.
	Segment(ctx context.Context, address string, id slot.SegmentID) (*table.Segment, uint64, error)
	// Pull is poolrpc.Client.Pull.
	Pull(ctx context.Context, from []pool.Location, part slot.Part, slots slot.Set,
		each func(*poolrpc.Slot) error) (missing slot.Set, err error)
	Close()
}

// Options configures a Service.
type Options struct {
	Node, Address string
	Storage       bool     // the node has no store
	Features      uint64   // that the node supports
	Data          string   // the node's data directory
	Disks         []string // to be added, unless they are remembered or forgotten
	Machine       disk.Machine
	Cluster       Cluster // the Service closes it
	// EraseAfter is how long deleted data stays on a disk that has room.
	EraseAfter time.Duration
	// Keys calls the leader. It is nil on a node without a credentials directory, whose cluster cannot be encrypted.
	Keys       poolpb.DiskKeysClient
	VaultFiles vault.Files // of new disks; tests cut the power with it
	// StoreWrites, if not nil, counts the writes of the node's store. Background work yields to those too.
	StoreWrites func() uint64
	// Owner divides the file system of the store. It is nil without a store.
	Owner *diskspace.Owner
	Log   *slog.Logger
	// Failed hears of failed self-checks. It may be nil.
	Failed selfcheck.Reporter
}

// Service is the pool disks of a node.
type Service struct {
	poolpb.UnimplementedDisksServer
	opt    Options
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	coder    *stripe.Coder
	traffic  *traffic
	reporter *reporter
	memory   *memory
	changing chan struct{} // held while drives are started and stopped

	mu     sync.Mutex
	drives []*drive
}

// Open opens the node's disks. It fails for a new directory that cannot be a disk, but never for a dead or
// remembered one.
func Open(opt Options) (*Service, error) {
	opt.Machine = cmp.Or[disk.Machine](opt.Machine, disk.OS{})
	opt.Log = cmp.Or(opt.Log, slog.New(slog.DiscardHandler))
	s := &Service{opt: opt, coder: stripe.NewCoder(), traffic: newTraffic(opt.StoreWrites), changing: make(chan struct{}, 1)}
	s.coder.Failed = opt.Failed
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.reporter = &reporter{service: s, instance: rand.Uint64(), wake: make(chan struct{}, 1),
		replied: make(chan struct{})}
	if err := s.openDrives(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Start starts reporting to the leader.
func (s *Service) Start() {
	s.wg.Go(func() {
		s.awaitOpened()
		s.reporter.run(s.ctx)
	})
}

// Close stops all work and closes the disks. A hanging disk delays it by a few seconds at most.
func (s *Service) Close() {
	s.cancel()
	s.changing <- struct{}{} // waits for an Add
	s.wg.Wait()
	<-s.changing
	s.opt.Cluster.Close()
}

// Contact returns the time of the leader's last reply, and the error of the last report.
func (s *Service) Contact() (time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reporter.contact, s.reporter.err
}

// Reports returns the state of each disk, from memory.
func (s *Service) Reports() (reports []*poolpb.DiskReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if d.id != 0 {
			reports = append(reports, d.report())
		}
	}
	return reports
}

// storeDir returns the directory of the node's store, or "".
func (s *Service) storeDir() string {
	if s.opt.Storage {
		return ""
	}
	return s.opt.Data
}
