package replsync

import (
	"context"
	"log/slog"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/layered"
	"dfs/blockstore/raftstore/internal/raftlog"
)

// Config describes the local replica and its way to the others.
type Config struct {
	Dir       string // the data directory
	Device    blockstore.Device
	Fetcher   PeerFetcher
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
	node, opt := cfg.Discovery.Self.Record().Node, resolveOptional(cfg.Device)
	dev, layers := layered.Of(cfg.Device), layerFetcherOf(cfg.Fetcher)
	copier := &Copier{life: life, dev: dev, incomplete: opt.incomplete, applier: cfg.Applier, stores: cfg.Stores,
		limits: cfg.Limits, log: cfg.Logger, mark: markFile{dir: cfg.Dir, commit: cfg.Commit, current: mark},
		sources: sources{fetcher: cfg.Fetcher, layers: layers, discovery: cfg.Discovery,
			leader: cfg.LeaderAddress, peers: cfg.PeerAddresses}}
	repairer := &Repairer{node: node, dev: dev, fetcher: cfg.Fetcher, layers: layers,
		peers: cfg.PeerAddresses, applier: cfg.Applier, copier: copier, log: cfg.Logger}
	return &Replica{
		Copier:   copier,
		Repairer: repairer,
		Scrubber: &Scrubber{dev: dev, suspects: opt.suspectLister, repairer: repairer, waitReadable: cfg.WaitReadable,
			limits: cfg.Limits, log: cfg.Logger, state: loadScrubFile(cfg.Dir, cfg.Logger)},
		Source: &Source{node: node, dev: dev, applier: cfg.Applier, hold: &cfg.Stores.Hold, copier: copier,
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

// optional holds what a device may offer beyond its interface.
type optional struct {
	incomplete    func() bool   // never nil
	suspectLister suspectLister // may be nil
}

// suspectLister is a device that lists the blocks which the redo found damaged.
type suspectLister interface {
	Suspects(max int) ([]blockstore.BadBlock, error)
}

func resolveOptional(dev blockstore.Device) optional {
	o := optional{incomplete: func() bool { return false }}
	if d, ok := dev.(interface{ Incomplete() bool }); ok {
		o.incomplete = d.Incomplete
	}
	o.suspectLister, _ = dev.(suspectLister)
	return o
}

// CopyUnfinished reports whether a stopped replica, whose log ends at lastIndex, lacks part of a copy.
func CopyUnfinished(dir string, dev blockstore.Device, lastIndex uint64) (bool, error) {
	mark, err := LoadMark(dir)
	if err != nil {
		return false, err
	}
	return resolveOptional(dev).incomplete() || mark != nil && (mark.Copying || mark.Floor > lastIndex), nil
}
