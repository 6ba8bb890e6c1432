package raftlog

import (
	stderrors "errors"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"dfs/internal/base/errors"
	"dfs/internal/base/manual"
	"dfs/internal/space/diskspace"
	"dfs/wal/seglog"
)

// StableFile is the name of the store of term and vote in the stores' directory.
const StableFile = "stable.db"

// RebuildAdvice is the cure for a node that has lost part of its state.
func RebuildAdvice() string {
	steps := manual.Place{Guide: "recovery.md", Section: "Put a new disk in the same machine"}
	return "keep its data, which may be the last copy, and rebuild the node from the others (see " + steps.String() + ")"
}

// Config describes a node's stores and connects them to the node.
type Config struct {
	Dir            string // the node's data directory
	Kind           Kind
	Seg            seglog.Options
	Power          Power
	DiskDeadline   time.Duration // see GuardOptions.Deadline
	Logger         *slog.Logger
	SnapshotLogger hclog.Logger

	// Promised says that the directory may hold acknowledged entries or votes, so a missing store is damage.
	Promised bool
	// MarkPromised runs before every write of the log or the stable store. It records Promised durably.
	MarkPromised func() error
	// BeforeAppend runs on raft's main goroutine before entries are written, and may refuse them. It may be nil.
	BeforeAppend func(logs []*raft.Log) error
	// Needed is Options.Needed.
	Needed func(oldest uint64) uint64
	// Fail stops the node after a failure of a store. It must not block.
	Fail func(error)

	Closing   <-chan struct{} // closed when the node begins to close
	RaftEnded <-chan struct{} // closed when raft has shut down
}

// Stores are raft's three stores with their wrappers.
type Stores struct {
	Log       raft.LogStore // Entries with its wrappers
	Entries   *Store
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore

	Bounds   Bounds
	Deferral Deferral
	Syncs    SyncMeter
	// Heartbeats counts the heartbeats that are being handled outside raft's main goroutine.
	Heartbeats atomic.Int32
	// ManifestUnreadable is set when raft could not read the newest manifest. A new checkpoint replaces the manifest.
	ManifestUnreadable atomic.Bool

	cfg         Config
	stable      *Stable
	guardLog    *GuardedLogStore
	guardStable *GuardedStable
	scan        startScan
	newest      atomic.Pointer[raft.SnapshotMeta]
}

// OpenStores opens the stores in <cfg.Dir>/raft, and removes the entries that the newest snapshot may contradict.
func OpenStores(cfg Config) (_ *Stores, err error) {
	defer func() { err = markDamage(err) }()
	s := &Stores{cfg: cfg}
	if err := removeUnfinished(s.path()); err != nil {
		return nil, err
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(s.path(), 2, cfg.SnapshotLogger)
	if err != nil {
		return nil, errors.New(errors.KindIO, "cannot open the snapshots in %s: %w", s.path(), err)
	}
	s.Snapshots = watchedSnapshots{snaps, s}
	if err := s.checkFiles(); err != nil {
		return nil, err
	}
	if s.stable, err = openPoweredStable(s.path(StableFile), cfg.Power, cfg.Seg.Disk); err != nil {
		return nil, err
	}
	s.Entries, err = Open(cfg.Kind, s.path(), Options{Logger: cfg.Logger, Seg: cfg.Seg, Covered: s.SnapshotIndex,
		HoldBytes: s.Bounds.Deferred.Load, Needed: cfg.Needed, NeededBytes: s.Bounds.Followers.Load})
	if err != nil {
		_ = s.stable.Close()
		return nil, err
	}
	s.NoteSnapshot()
	if err := s.AgreeWithSnapshot(); err != nil {
		_ = s.Close()
		return nil, err
	}
	s.Deferral.open(s.Entries, s.path(markFile))
	guard := GuardOptions{Deadline: cfg.DiskDeadline, Fatal: cfg.Fail}
	s.guardLog, s.guardStable = NewGuardedLogStore(s.Entries, guard), NewGuardedStable(s.stable, guard)
	s.Log, s.Stable = watchedLog{s.guardLog, s}, &watchedStable{StableStore: s.guardStable, stores: s}
	if cfg.Power != nil {
		s.Log, s.Snapshots = poweredLog{s.Log, cfg.Power}, poweredSnapshots{s.Snapshots, cfg.Power}
	}
	return s, nil
}

func (s *Stores) path(names ...string) string {
	return filepath.Join(s.cfg.Dir, "raft", filepath.Join(names...))
}

// Disarm keeps later failures from stopping the node. Call it before an orderly shutdown.
func (s *Stores) Disarm() {
	s.guardLog.Disarm()
	s.guardStable.Disarm()
}

// Close closes the files.
func (s *Stores) Close() error {
	s.Deferral.close()
	return stderrors.Join(s.stable.Close(), s.Entries.Close())
}

// NewRaft starts raft on these stores.
func (s *Stores) NewRaft(conf *raft.Config, fsm raft.FSM, trans raft.Transport) (*raft.Raft, error) {
	if first, last := s.SnapshotIndex()+1, s.Entries.back.last(); first <= last {
		s.scan.begin(first, last)
	}
	defer s.scan.end()
	return raft.NewRaft(conf, fsm, infallibleLog{s.Log, s.cfg.Closing}, s.Stable, s.Snapshots, trans)
}

// ReadEntry reads a whole entry, outside raft. Any failure but raft.ErrLogNotFound stops the node.
func (s *Stores) ReadEntry(index uint64, out *raft.Log) error { return s.guardLog.GetLog(index, out) }

// LastEntry returns the index and term of the log's last entry, or zeros if the log is empty.
func (s *Stores) LastEntry() (index, term uint64, err error) {
	index, err = s.Log.LastIndex()
	if err != nil || index == 0 {
		return 0, 0, err
	}
	var l raft.Log
	if err := s.Log.GetLog(index, &l); err != nil {
		return 0, 0, errors.New(errors.KindOf(err), "cannot read the last log entry (%d): %w", index, err)
	}
	return index, l.Term, nil
}

// Term returns the stored current term, or 0 if there is none.
func (s *Stores) Term() (uint64, error) {
	term, err := s.Stable.GetUint64([]byte(keyCurrentTerm))
	if err != nil && !isKeyNotFound(err) {
		return 0, errors.New(errors.KindIO, "cannot read the term in %s: %w", StableFile, err)
	}
	return term, nil
}

// SetTerm stores the current term in stores that no node uses.
func (s *Stores) SetTerm(term uint64) error { return s.stable.SetUint64([]byte(keyCurrentTerm), term) }

// WriteConfiguration stores term and appends a configuration entry, before raft runs. Unlike raft.BootstrapCluster it
// can be repeated after a crash between the two steps.
func (s *Stores) WriteConfiguration(index, term uint64, servers []raft.Server) error {
	if err := s.Stable.SetUint64([]byte(keyCurrentTerm), term); err != nil {
		return err
	}
	data := raft.EncodeConfiguration(raft.Configuration{Servers: servers})
	return s.Log.StoreLog(&raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: data})
}

// FreeBytes returns the free space of the log's disk.
func (s *Stores) FreeBytes() (int64, error) {
	if fs := s.cfg.Seg.FS; fs != nil {
		return fs.FreeBytes()
	}
	return diskspace.Free(s.path())
}

// openPoweredStable opens the store of term and vote under p, which may be nil.
func openPoweredStable(path string, p Power, disk *diskspace.Owner) (*Stable, error) {
	s, err := OpenStable(path, func(change func() error) error {
		if err := Commit(p, func() error { return disk.Retry(change) }); err != nil && (p == nil || !p.Off()) {
			return err
		}
		return nil
	})
	if errors.Is(err, errors.KindCorrupt) {
		return nil, errors.New(errors.KindCorrupt, "%w; %s", err, RebuildAdvice())
	}
	return s, err
}
