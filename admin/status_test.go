package admin

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/wire/poolpb"
	"dfs/internal/wire/watchpb"
	poolreport "dfs/pool/report"
)

type reports = map[string]*raftstore.Status

// pooledCluster has the members a, b and c and the storage node s, each with one disk.
type pooledCluster struct {
	poolpb.UnimplementedPoolAdminServer
	watchpb.UnimplementedWatchServer
	fakeCluster
	poolreport.Pool
	overview watchpb.OverviewResponse
}

func newPooledCluster() *pooledCluster {
	p := &pooledCluster{Enabled: true, Writable: true, Copies: 3, UsedBytes: 10 << 30,
		AvailableBytes: 140 << 30, Safety: poolreport.Safety{Survives: 2}}
	for _, id := range []string{"a", "b", "c", "s"} {
		p.Nodes = append(p.Nodes, poolreport.Node{ID: id, Up: true, Storage: id == "s",
			Disks: []poolreport.Disk{{ID: "d" + id, Path: "/my disk", State: poolreport.OK}}})
	}
	p.reports = healthyReports("a", "b", "c")
	p.reports["a:1"].ActiveFeatures = blockstore.FeatureCatalog | blockstore.FeaturePool
	p.reports["a:1"].Space.CapacityBlocks = 1e6
	p.services = func(s *grpc.Server) { poolpb.RegisterPoolAdminServer(s, p); watchpb.RegisterWatchServer(s, p) }
	return p
}

func (p *pooledCluster) Status(context.Context, *poolpb.StatusRequest) (out *poolpb.StatusResponse, err error) {
	out = new(poolpb.StatusResponse)
	p.update(func() { out.Report, err = json.Marshal(p.Pool) })
	return out, err
}

func (p *pooledCluster) Overview(context.Context, *watchpb.OverviewRequest) (*watchpb.OverviewResponse, error) {
	return &p.overview, nil
}

// Package verdict tests the texts. Here they must arrive in a Status, along with the reports that they rest on.
func TestStatusCarriesTheJudgement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPooledCluster()
		p.Safety.LostBytes = 1
		p.overview.PoolBytesPerDay = 20 << 30
		p.reports["a:1"].Disk = &raftstore.DiskStatus{CapacityBytes: 4 << 30}
		p.reports["b:1"].Disk = &raftstore.DiskStatus{CapacityBytes: 1 << 40}
		p.reports["b:1"].AppliedIndex -= 7
		p.reports["c:1"].Address = "c:2"
		p.reports["c:2"], p.reports["c:1"] = p.reports["c:1"], joiner("d", "c:1")
		client := p.dial(t)
		s, err := client.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		kinds := func(list []Warning) (kinds []WarningKind) {
			for _, w := range list {
				kinds = append(kinds, w.Kind)
			}
			return kinds
		}
		if !regexp.MustCompile(`^degraded: CRITICAL: .*lost.*Next: dfs pool status --lost`).MatchString(s.Summary()) ||
			!slices.Equal(kinds(slices.Concat(s.Faults, s.Warnings)), []WarningKind{FaultLost, FaultNode, WarnRunningOut}) ||
			s.Cluster != "X" || *s.Survives != 1 || s.Space == nil || s.LimitedBy != "a" || s.Pool.Copies != 3 {
			t.Errorf("got %+v", s)
		}
		b, c, d := s.Nodes[1], s.Nodes[2], s.Others[0]
		if b.ID != "b" || b.Role != "follower" || b.Applied != 4993 || *b.Lag != 7 || !b.Voter || !b.IsMember() ||
			c.State != StateMoved || c.Address != "c:1" || c.MovedTo != "c:2" || d.IsMember() || d.Details.Node != "d" {
			t.Errorf("got %+v and %+v", s.Nodes, s.Others)
		}

		p.update(func() { p.reports["a:1"].Space.UsedBlocks = 1e6 })
		if s, err = client.Status(t.Context()); err != nil || !s.Full || !slices.Contains(kinds(s.Shortages), ShortStore) {
			t.Errorf("with a full store: %+v, %v", s, err)
		}
	})
}

func TestStatusWithoutTheReportOnThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPooledCluster()
		p.services = nil
		if s, err := p.dial(t).Status(t.Context()); err != nil || len(s.Faults) != 1 || s.Faults[0].Kind != FaultPoolUnknown {
			t.Errorf("got %+v, %v", s, err)
		}
	})
}

// A small lag is healthy, but WaitHealthy waits until the follower has what the leader had at first. It does not wait
// for what the leader applies later.
func TestWaitHealthyWaitsForTheFirstIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{reports: healthyReports("a", "b", "c")}
		f.reports["b:1"].AppliedIndex -= 10
		client, polls := f.dial(t), 0
		if s, ok, err := client.WaitHealthy(t.Context(), time.Second, nil); ok || err != nil {
			t.Fatalf("with a follower behind: %v, %v", s, err)
		}
		_, ok, err := client.WaitHealthy(t.Context(), time.Minute, func(*Status) {
			polls++
			f.update(func() {
				for _, r := range f.reports {
					r.AppliedIndex++
				}
			})
		})
		if !ok || err != nil || polls != 10 {
			t.Errorf("reached: %t after %d polls, error %v", ok, polls, err)
		}
	})
}

func TestWaitHealthyWaitsForAllCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPooledCluster()
		p.Safety = poolreport.Safety{DegradedSegments: 5}
		s, ok, err := p.dial(t).WaitHealthy(t.Context(), time.Minute, func(s *Status) {
			if *s.Survives != 0 {
				t.Errorf("a last copy survives %d failures", *s.Survives)
			}
			p.update(func() { p.Safety.DegradedSegments-- })
		})
		if !ok || err != nil || s.Pool.Safety.DegradedSegments != 0 {
			t.Errorf("reached: %t, error %v, status %+v", ok, err, s)
		}
	})
}
