package snapshots

import (
	"context"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/snapshotpb"
)

type service struct {
	snapshotpb.UnimplementedSnapshotsServer
	m *Manager
}

// Register adds the snapshot service to a gRPC server that was made with cluster.ServerOptions.
func (m *Manager) Register(r grpc.ServiceRegistrar) {
	snapshotpb.RegisterSnapshotsServer(r, service{m: m})
}

// Create implements snapshotpb.SnapshotsServer.
func (s service) Create(ctx context.Context, in *snapshotpb.CreateRequest) (*snapshotpb.Snapshot, error) {
	if err := checkManualName(in.GetName()); err != nil {
		return nil, err
	}
	snapshot, err := s.m.create(ctx, in.GetName())
	if err != nil {
		return nil, err
	}
	return snapshotToWire(snapshot, 0), nil
}

// Remove implements snapshotpb.SnapshotsServer.
func (s service) Remove(ctx context.Context, in *snapshotpb.RemoveRequest) (*snapshotpb.RemoveResponse, error) {
	list, err := s.m.list(ctx)
	for _, snapshot := range list {
		if snapshot.Name == in.GetName() && snapshot.View == blockstore.View(in.GetIndex()) {
			err = s.m.remove(ctx, snapshot.Name, snapshot.View)
		}
	}
	return &snapshotpb.RemoveResponse{}, err
}

// List implements snapshotpb.SnapshotsServer.
func (s service) List(ctx context.Context, _ *snapshotpb.ListRequest) (*snapshotpb.ListResponse, error) {
	list, err := s.m.list(ctx)
	if err != nil {
		return nil, err
	}
	usage, out := s.m.replica.SnapshotUsage(), &snapshotpb.ListResponse{}
	for _, snapshot := range list {
		out.Snapshots = append(out.Snapshots, snapshotToWire(snapshot, usage.Exclusive[snapshot.View]))
	}
	for _, run := range s.m.poolRuns(list) {
		if run.First == run.Last {
			out.Snapshots[run.First].PoolHeldBlocks += run.Blocks
		}
	}
	return out, nil
}

func snapshotToWire(s blockstore.Snapshot, heldBlocks uint64) *snapshotpb.Snapshot {
	return &snapshotpb.Snapshot{Name: s.Name, Index: uint64(s.View), UnixNanos: s.Time.UnixNano(),
		UsedBlocks: s.UsedBlocks, HeldBlocks: heldBlocks}
}

// SetSchedule implements snapshotpb.SnapshotsServer.
func (s service) SetSchedule(ctx context.Context, in *snapshotpb.Schedule) (*snapshotpb.SetScheduleResponse, error) {
	err := s.m.setSchedule(ctx, schedule{hourly: in.GetHourly(), daily: in.GetDaily(), weekly: in.GetWeekly()})
	return &snapshotpb.SetScheduleResponse{}, err
}

// Overview implements snapshotpb.SnapshotsServer.
func (s service) Overview(ctx context.Context, in *snapshotpb.OverviewRequest) (*snapshotpb.OverviewResponse, error) {
	out, err := s.m.Overview()
	if err == nil && in.GetHoldings() {
		out.Holdings = s.m.holdings(ctx)
	}
	return out, err
}

// Overview sums up the snapshots from the memory of the leader.
func (m *Manager) Overview() (*snapshotpb.OverviewResponse, error) {
	if !m.replica.Leadership().Self {
		return nil, errors.New(errors.KindNotLeader, "this node is not the leader")
	}
	var err error
	var list []blockstore.Snapshot
	out := &snapshotpb.OverviewResponse{}
	m.replica.View(func(state *blockstore.State, _ uint64) {
		out.Count, out.HeldBlocks, err = uint64(len(state.Views())), state.Held(), state.Require(blockstore.FeatureSnapshots)
		list = state.Snapshots()
	})
	if err != nil {
		return nil, err
	}
	for _, run := range m.poolRuns(list) {
		out.PoolHeldBlocks += run.Blocks
	}
	backups := m.backupRuns()
	for _, run := range backups {
		out.FailedFsckUnixNanos = max(out.FailedFsckUnixNanos, run.GetFailedFsckUnixNanos())
	}
	byHand := m.withoutJobs(list)
	out.StalestBackup, out.UnfinishedBackup = stalestBackups(byHand, backups)
	out.BackupsStayInBox = allStayInBox(byHand, backups)
	keep, runs, unreadable := m.loadSchedule()
	if unreadable != nil { // no run can have recorded this failure
		runs = history{Error: unreadable.Error(), FailingSince: m.wallClock()}
	}
	out.Schedule = &snapshotpb.Schedule{Hourly: keep[hourly], Daily: keep[daily], Weekly: keep[weekly]}
	out.NewestScheduledUnixNanos = new(newestScheduledUnixNanos(list))
	out.AwaitsFirstFile = impliedKind.Get(m.replica, "").Version != 0
	if deadline := runs.waitsUntil(); !deadline.IsZero() {
		out.WaitsUntilUnixNanos = deadline.UnixNano()
	}
	if runs.Error != "" {
		out.Failure = &snapshotpb.Failure{SinceUnixNanos: runs.FailingSince.UnixNano(), Error: runs.Error}
	}
	return out, nil
}

// newestScheduledUnixNanos returns 0 if the list has no scheduled snapshot.
func newestScheduledUnixNanos(list []blockstore.Snapshot) (newest int64) {
	for _, s := range list {
		if isScheduled := checkManualName(s.Name) != nil; isScheduled {
			newest = max(newest, s.Time.UnixNano())
		}
	}
	return newest
}
