// Package snapshots is the leader's side of dfs snapshot: it creates and removes snapshots, on request and on a
// schedule.
//
// A snapshot is one log entry. The lock service's barrier precedes that entry, so the snapshot holds every operation
// that had returned on any mount. The schedule and the record of its runs are in the replicated catalog, so a new
// leader continues where the old one stopped.
package snapshots

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/fileserver/backlog"
	"dfs/internal/base/errors"
	"dfs/internal/wire/snapshotpb"
	"dfs/node/poolleader/collector"
)

// Replica is the part of raftstore.Node that a Manager uses.
type Replica interface {
	Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error)
	ProveLeadership(ctx context.Context) error
	Leadership() blockstore.Leadership
	View(f func(s *blockstore.State, applied uint64))
	SnapshotUsage() blockstore.SnapshotUsage
}

// Pool is the part of poolleader.Leader that a Manager uses. No method does I/O.
type Pool interface {
	Backlog() backlog.Status
	HeldRuns() map[[2]blockstore.View]uint64
	BrokenRuns() []collector.BrokenRun
}

// Manager creates and removes snapshots while its node leads. It is safe for concurrent use.
type Manager struct {
	replica     Replica
	pool        Pool
	barrier     func(context.Context) error
	log         *slog.Logger
	rescheduled chan struct{} // wakes RunSchedule
	wallClock   func() time.Time
	behindSince time.Time // when RunSchedule found wallClock behind; zero if it is not
}

// NewManager returns a Manager. barrier is lockserver.Server.Barrier.
func NewManager(replica Replica, pool Pool, barrier func(context.Context) error, log *slog.Logger) *Manager {
	return &Manager{
		replica: replica, pool: pool, barrier: barrier, log: log,
		rescheduled: make(chan struct{}, 1), wallClock: time.Now,
	}
}

// list returns the snapshots, oldest first, as of a moment after the call began.
func (m *Manager) list(ctx context.Context) (list []blockstore.Snapshot, err error) {
	if err := m.replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	m.replica.View(func(s *blockstore.State, _ uint64) { list, err = s.Snapshots(), s.Require(blockstore.FeatureSnapshots) })
	return list, err
}

// create takes a snapshot. It refuses a bad or taken name before it waits for the barrier.
func (m *Manager) create(ctx context.Context, name string) (blockstore.Snapshot, error) {
	if err := blockstore.CheckSnapshotName(name); err != nil {
		return blockstore.Snapshot{}, err
	}
	list, err := m.list(ctx)
	if err != nil {
		return blockstore.Snapshot{}, err
	}
	if slices.ContainsFunc(list, func(s blockstore.Snapshot) bool { return s.Name == name }) {
		return blockstore.Snapshot{}, errors.New(errors.KindExist, "a snapshot named %q exists already", name)
	}
	if err := m.flushSessions(ctx); err != nil {
		return blockstore.Snapshot{}, err
	}
	index, err := m.propose(ctx, blockstore.CreateSnapshotCommand(name, m.wallClock()))
	if err != nil {
		return blockstore.Snapshot{}, err
	}
	m.log.Info("created a snapshot", "name", name, "index", index)
	m.replica.View(func(s *blockstore.State, _ uint64) { list = s.Snapshots() })
	i := slices.IndexFunc(list, func(s blockstore.Snapshot) bool { return s.View == blockstore.View(index) })
	if i < 0 {
		return blockstore.Snapshot{}, errors.New(errors.KindNotExist, "snapshot %q was removed right after its creation", name)
	}
	return list[i], nil
}

func (m *Manager) flushSessions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotpb.BarrierWait)
	defer cancel()
	err := m.barrier(ctx)
	if errors.Is(err, errors.KindTimeout) {
		return errors.New(errors.KindTimeout, "no snapshot was taken: %w; check that mount, or unmount it", err)
	}
	return err
}

func (m *Manager) remove(ctx context.Context, name string, view blockstore.View) error {
	_, err := m.propose(ctx, blockstore.DeleteSnapshotCommand(view))
	if err == nil {
		m.log.Info("removed a snapshot", "name", name, "index", uint64(view))
	}
	return err
}

// propose returns a command's log index, or why the command failed or was refused.
func (m *Manager) propose(ctx context.Context, cmd blockstore.Command) (uint64, error) {
	res, err := m.replica.Propose(ctx, cmd)
	if err != nil {
		return 0, err
	}
	return res.Index, res.Err
}
