package standby

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/rpc"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/wal/seglog"
)

const (
	// nodeAddress stands for the node among the sources of a copy or a repair.
	nodeAddress = "the store"
	// readWait is how long a repair of the node waits for the standby to apply its log.
	readWait = 8 * time.Second
)

// limits has a scrub as rare as that of a pool disk, because it keeps the disk awake.
var limits = replsync.Limits{CatchUpParallel: 4, CatchUpPending: 1 << 18, CatchUpStepBytes: 8 << 20,
	ScrubBytesPerSecond: 32 << 20, ScrubPause: 23 * 24 * time.Hour}

// Config describes a standby.
type Config struct {
	Dir  string
	Lock func(dir string) (*os.File, error)
	// OpenDevice opens the block files, which the caller closes after Serve. It creates those of a draft.
	OpenDevice     func(owner *identity.Record, isDraft bool) (blockstore.Device, error)
	Logger         *slog.Logger
	SnapshotLogger hclog.Logger
}

// replica is the standby's side of a run.
type replica struct {
	Config
	life   context.Context
	node   *rpc.Client
	wg     sync.WaitGroup
	failed atomic.Pointer[error]

	isLogDamaged atomic.Bool

	appended chan struct{} // holds a token while there may be entries to apply
	hurry    chan struct{} // holds a token while those should not wait

	// open sets the rest.
	lock     *os.File
	isDraft  bool
	logBytes int64
	record   *identity.Record
	dev      blockstore.Device
	stores   *raftlog.Stores
	applier  *applier.Applier
	sync     *replsync.Replica

	term     uint64 // in the stable store
	status   Status // at the last measurement of its size
	measured time.Time
}

// Serve runs a standby until the node closes the link. The node gets each failure as the reply to its next call.
func Serve(link standbyfeed.Link, cfg Config) error {
	life, end := context.WithCancel(context.Background())
	defer end()
	r := &replica{Config: cfg, life: life, node: rpc.NewClient(link.Fetch),
		appended: make(chan struct{}, 1), hurry: make(chan struct{}, 1)}
	serve(link.Feed, &feedService{r})
	end()
	link.Close()
	if r.sync != nil {
		r.applier.Close()
		r.wg.Wait()
		r.sync.Copier.Wait()
	}
	if r.lock != nil {
		defer r.lock.Close()
	}
	if r.stores == nil {
		return nil
	}
	return r.stores.Close()
}

func (r *replica) fail(err error) { r.failed.CompareAndSwap(nil, &err) }

// open changes a whole standby no more than the start of a node does.
func (r *replica) open(q OpenRequest) (p Position, err error) {
	r.isDraft, r.logBytes = q.Draft != nil, q.LogBytes
	if r.lock, err = r.Lock(r.Dir); err != nil {
		return p, err
	}
	r.record = q.Draft
	if !r.isDraft {
		if r.record, err = identity.Read(r.Dir); err != nil {
			return p, err
		}
	}
	p.Server = r.record.ServerID()
	r.stores, err = raftlog.OpenStores(raftlog.Config{Dir: r.Dir, Kind: raftlog.KindSeg, Logger: r.Logger,
		Seg:            seglog.Options{SegmentBytes: r.parts(segmentParts) &^ (seglog.Block - 1), FreeMax: 2},
		SnapshotLogger: r.SnapshotLogger, Promised: !r.isDraft, MarkPromised: func() error { return nil }, Fail: r.fail})
	if err != nil || r.isDraft {
		return p, err
	}
	var last raft.Log
	index, _ := r.stores.Entries.LastIndex()
	if err := r.stores.Entries.GetLog(index, &last); err != nil {
		return p, errors.New(errors.KindCorrupt, "its last log entry cannot be read: %w", err)
	}
	p.Index, p.Term, p.Written = last.Index, last.Term, last.AppendedAt
	return p, nil
}

func (r *replica) start(q StartRequest) (err error) {
	if isRecovered := q.Record.Cluster != r.record.Cluster; r.isDraft || isRecovered {
		r.record = &q.Record
		if err := identity.Save(r.Dir, r.record); err != nil {
			return err
		}
	}
	if r.term, err = r.stores.Term(); err != nil {
		return err
	}
	if err := r.openBlocks(); err != nil {
		return err
	}
	if r.isDraft {
		if err := r.beginCopy(q); err != nil {
			return err
		}
	}
	newest, err := r.stores.NewestSnapshot()
	if err != nil || newest == nil {
		return cmp.Or(err, errors.New(errors.KindCorrupt, "it has no readable manifest"))
	}
	chans.Wake(r.appended)
	chans.Wake(r.hurry) // an entry that cannot be applied ends the run at once
	r.wg.Go(func() { r.applyLoop(&cursor{index: newest.Index, term: newest.Term, members: newest.Configuration}) })
	if !r.isDraft {
		r.wg.Go(func() { r.sync.Run(r.life) })
		r.wg.Go(r.rereadLoop)
	}
	return nil
}

// openBlocks opens the device, and builds the mechanisms of a replica around it.
func (r *replica) openBlocks() (err error) {
	if r.dev, err = r.OpenDevice(r.record, r.isDraft); err != nil {
		return err
	}
	if r.applier, err = applier.New(savingDevice{r.dev, &r.isLogDamaged}, r.Logger, r.fail, r.life.Done()); err != nil {
		return err
	}
	last, lastTerm, err := r.stores.LastEntry()
	if err != nil {
		return err
	}
	r.applier.Start(last, lastTerm)
	r.stores.Bounds.Copy.Store(r.parts(entriesParts))
	commit := func(change func() error) error { return change() }
	noNetwork := func(context.Context, string) (net.Conn, error) { return nil, errors.Of(errors.KindNotSupported) }
	own := limits
	own.CheckpointBytes = r.parts(copyRedoParts)
	r.sync, err = replsync.New(r.life, replsync.Config{
		Dir: r.Dir, Device: r.dev, Fetcher: fetcher{client: r.node}, Applier: r.applier, Stores: r.stores, Limits: own,
		Discovery: &identity.Discovery{Self: identity.NewSelf(r.Dir, r.record, commit), Dial: noNetwork},
		Logger:    r.Logger, Commit: commit, WaitReadable: r.waitReadable,
		LeaderAddress: func() string { return nodeAddress }, PeerAddresses: func() []string { return []string{nodeAddress} },
	})
	return err
}

// beginCopy stores the draft's first manifest, and the entry at its index, by which the node judges the standby.
func (r *replica) beginCopy(q StartRequest) error {
	manifest := &replsync.Manifest{Applied: q.Entry.Index, State: q.State}
	if err := r.storeManifest(manifest, q.Entry.Term, q.Members); err != nil {
		return err
	}
	if err := r.store([]*raft.Log{&q.Entry}); err != nil {
		return err
	}
	return r.sync.Copier.Begin(manifest)
}

func (r *replica) waitReadable(ctx context.Context, index uint64) error {
	isReadable := func() bool {
		if r.applier.Applied() >= index && r.applier.Progress.Settled() {
			return true
		}
		chans.Wake(r.hurry)
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	if err := r.applier.Progress.Wait(ctx, isReadable); err != nil {
		return errors.New(errors.KindNotReached, "the standby has applied index %d, not yet %d", r.applier.Applied(), index)
	}
	return nil
}
