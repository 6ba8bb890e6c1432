package replsync

import (
	"context"
	"log/slog"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
)

// Config describes the local replica and its way to the others.
type Config struct {
	Dir       string // the data directory
	Device    blockstore.Device
	Fetcher   Fetcher
	Applier   *applier.Applier
	Stores    *raftlog.Stores
	Discovery *identity.Discovery
	Limits    Limits
	Logger    *slog.Logger

	// Commit makes a change of catchup.json; tests cut the power there.
	Commit func(change func() error) error
	// LeaderAddress returns the leader's host:port, or "".
	LeaderAddress func() string
	// PeerAddresses returns the other members' addresses, the leader's first.
	PeerAddresses func() []string
	// RepairAddresses returns further replicas, which only a repair asks. It may be nil.
	RepairAddresses func() []string
	// WaitReadable waits briefly until the replica may be read at index. It fails with KindNotReached.
	WaitReadable func(ctx context.Context, index uint64) error
}

// Limits has the fields of raftstore.Limits that apply here.
type Limits struct {
	CatchUpParallel, CatchUpPending   int
	CatchUpStepBytes, CheckpointBytes int64
	ScrubBytesPerSecond               int64
	ScrubPause                        time.Duration
}

// Replica holds the mechanisms of one replica.
type Replica struct {
	Copier   *Copier
	Repairer *Repairer
	Scrubber *Scrubber
	Source   *Source
}

// New reads catchup.json and builds the mechanisms. A copy ends when life does, which must follow the node's closing.
func New(life context.Context, cfg Config) (*Replica, error) {
	mark, err := LoadMark(cfg.Dir)
	if err != nil {
		return nil, err
	}
	if mark != nil {
		cfg.Applier.Progress.RaiseCopyFloor(mark.Floor)
	}
	node, dev := cfg.Discovery.Self.Record().Node, cfg.Device
	copier := &Copier{life: life, dev: dev, applier: cfg.Applier, stores: cfg.Stores,
		limits: cfg.Limits, log: cfg.Logger, mark: markFile{dir: cfg.Dir, commit: cfg.Commit, current: mark},
		sources: sources{fetcher: cfg.Fetcher, discovery: cfg.Discovery,
			leader: cfg.LeaderAddress, peers: cfg.PeerAddresses}}
	state := loadScrubFile(cfg.Dir, cfg.Logger)
	repairer := &Repairer{node: node, dev: dev, fetcher: cfg.Fetcher, lost: lostBlocks{dev, state},
		peers: cfg.PeerAddresses, applier: cfg.Applier, copier: copier, log: cfg.Logger}
	if cfg.RepairAddresses != nil {
		repairer.peers = func() []string { return append(cfg.PeerAddresses(), cfg.RepairAddresses()...) }
	}
	return &Replica{
		Copier:   copier,
		Repairer: repairer,
		Scrubber: &Scrubber{dev: dev, repairer: repairer, waitReadable: cfg.WaitReadable,
			limits: cfg.Limits, log: cfg.Logger, state: state},
		Source: &Source{node: node, dev: dev, applier: cfg.Applier, keepLog: cfg.Stores.Deferral.Renew, copier: copier,
			repairer: repairer, waitReadable: cfg.WaitReadable},
	}, nil
}

// Run waits until the replica is readable, repairs the blocks that the redo found damaged, and then scrubs until ctx
// ends.
func (r *Replica) Run(ctx context.Context) {
	p := &r.Copier.applier.Progress
	if p.Wait(ctx, p.Settled) != nil {
		return
	}
	r.Copier.ClearMark()
	r.Scrubber.repairSuspects(ctx)
	r.Scrubber.loop(ctx)
}

// CopyUnfinished reports whether a stopped replica, whose log ends at lastIndex, lacks part of a copy.
func CopyUnfinished(dir string, dev blockstore.Device, lastIndex uint64) (bool, error) {
	mark, err := LoadMark(dir)
	if err != nil {
		return false, err
	}
	return dev.Incomplete() || mark != nil && (mark.Copying || mark.Floor > lastIndex), nil
}
