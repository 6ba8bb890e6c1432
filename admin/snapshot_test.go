package admin

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/snapshotpb"
)

// forgetfulLeader takes one snapshot, and loses the reply.
type forgetfulLeader struct {
	snapshotpb.UnimplementedSnapshotsServer
	taken atomic.Pointer[snapshotpb.Snapshot]
}

func (l *forgetfulLeader) Create(_ context.Context, in *snapshotpb.CreateRequest) (*snapshotpb.Snapshot, error) {
	if l.taken.CompareAndSwap(nil, &snapshotpb.Snapshot{Name: in.GetName(), Index: 7}) {
		return nil, errors.Of(errors.KindUnavailable)
	}
	return nil, errors.Of(errors.KindExist)
}

func (l *forgetfulLeader) List(context.Context, *snapshotpb.ListRequest) (*snapshotpb.ListResponse, error) {
	if s := l.taken.Load(); s != nil {
		return &snapshotpb.ListResponse{Snapshots: []*snapshotpb.Snapshot{s}}, nil
	}
	return &snapshotpb.ListResponse{}, nil
}

func (l *forgetfulLeader) Overview(context.Context, *snapshotpb.OverviewRequest) (*snapshotpb.OverviewResponse, error) {
	return &snapshotpb.OverviewResponse{Count: 1, HeldBlocks: 2, Failure: &snapshotpb.Failure{Error: "desk hangs"}}, nil
}

func withForgetfulLeader() *fakeCluster {
	leader := &forgetfulLeader{}
	return &fakeCluster{reports: healthyReports("a"), services: func(s *grpc.Server) { snapshotpb.RegisterSnapshotsServer(s, leader) }}
}

func TestCreateSnapshotSurvivesALostReply(t *testing.T) {
	client := withForgetfulLeader().dial(t)
	if s, err := client.CreateSnapshot(t.Context(), "x"); err != nil || s.Index != 7 {
		t.Errorf("the first call: %+v, %v", s, err)
	}
	if _, err := client.CreateSnapshot(t.Context(), "x"); !errors.Is(err, errors.KindExist) {
		t.Errorf("the second call: %v", err)
	}
}

func TestStatusOfAStoreFullOfSnapshots(t *testing.T) {
	f := withForgetfulLeader()
	f.reports["a:1"].ActiveFeatures = blockstore.FeatureSnapshots
	f.reports["a:1"].Space = blockstore.Space{CapacityBlocks: 1000, UsedBlocks: 1000}
	s, err := f.dial(t).Status(t.Context())
	if err != nil || s.Snapshots == nil {
		t.Fatalf("%+v, %v", s, err)
	}
	if s.Snapshots.HeldBytes != 8192 || s.Snapshots.Error != "desk hangs" || !strings.HasPrefix(s.Next, "remove snapshots") {
		t.Errorf("%+v; next: %s", s.Snapshots, s.Next)
	}
}
