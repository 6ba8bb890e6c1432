package admin

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	poolreport "dfs/pool/report"
	"dfs/pool/slot"
)

// growingPool has room for a drain of node a from a given time on.
type growingPool struct {
	*pooledCluster
	roomAt time.Time
}

func (p growingPool) Drain(context.Context, *poolpb.DrainRequest) (*poolpb.ChangeResponse, error) {
	if time.Now().Before(p.roomAt) {
		return nil, errors.New(errors.KindNoSpace, "no room")
	}
	p.update(func() { p.Nodes[0].Disks[0] = PoolDisk{ID: "da", State: poolreport.Drained} })
	return &poolpb.ChangeResponse{}, nil
}

func (growingPool) Forget(context.Context, *poolpb.ForgetRequest) (*poolpb.ChangeResponse, error) {
	return &poolpb.ChangeResponse{}, nil
}

func TestAReplacementWaitsForTheNewNodesDisks(t *testing.T) {
	for delay, refused := range map[time.Duration]bool{2 * time.Second: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			p := growingPool{newPooledCluster(), time.Now().Add(delay)}
			p.Nodes[0].Disks[0].Segments = 1
			p.services = func(s *grpc.Server) { poolpb.RegisterPoolAdminServer(s, p) }
			if err := p.dial(t).retireDisks(t.Context(), "a", nil); (err != nil) != refused {
				t.Errorf("with room after %v: %v", delay, err)
			}
		})
	}
}

func TestARemovalScrubsTheLastStoreFirst(t *testing.T) {
	for _, c := range []struct {
		members    []blockstore.NodeID
		unrepaired uint64
		want       []string
	}{
		{members: []blockstore.NodeID{"a", "b"}, want: []string{"scrub a:1", "remove b"}},
		{members: []blockstore.NodeID{"a", "b"}, unrepaired: 1, want: []string{"scrub a:1"}},
		{members: []blockstore.NodeID{"a", "b", "c"}, want: []string{"remove b"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeCluster{reports: healthyReports(c.members...), unrepaired: c.unrepaired}
			err := f.dial(t).RemoveNode(t.Context(), "b", true)
			if !slices.Equal(f.changes, c.want) || errors.Is(err, errors.KindCorrupt) != (c.unrepaired > 0) {
				t.Errorf("%+v: %q, %v", c, f.changes, err)
			}
		})
	}
}

// rottenDisks have a slot that no running node can repair.
type rottenDisks struct {
	poolpb.UnimplementedDisksServer
}

func (rottenDisks) Scrub(context.Context, *poolpb.ScrubDisksRequest) (*poolpb.ScrubDisksResponse, error) {
	return &poolpb.ScrubDisksResponse{Disks: []*poolpb.DiskScrub{{Problem: "it has failed"}, {DamagedSlots: 1}}}, nil
}

func TestARemovalOfASilentNodeScrubsAPoolWithoutRedundancy(t *testing.T) {
	for _, survives := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			p := growingPool{pooledCluster: newPooledCluster()}
			p.Safety.Survives = survives
			p.Nodes[0].Address = "a:1"
			p.Nodes[2].Up = false
			p.Nodes[2].Disks[0].Segments = 1
			p.services = func(s *grpc.Server) {
				poolpb.RegisterPoolAdminServer(s, p)
				poolpb.RegisterDisksServer(s, rottenDisks{})
			}
			client := p.dial(t)
			err := client.RemoveNode(t.Context(), "c", true)
			if survives == 0 {
				if !errors.Is(err, errors.KindCorrupt) || !strings.Contains(err.Error(), "--no-scrub") || len(p.changes) > 0 {
					t.Fatalf("%q, %v", p.changes, err)
				}
				err = client.RemoveNodeWithoutScrub(t.Context(), "c", true, nil)
			}
			if err != nil || !slices.Equal(p.changes, []string{"remove c"}) {
				t.Errorf("with %d spare copies: %q, %v", survives, p.changes, err)
			}
		})
	}
}

// neededPool has the last copy of some data on each disk.
type neededPool struct{ growingPool }

func (neededPool) Forget(context.Context, *poolpb.ForgetRequest) (*poolpb.ChangeResponse, error) {
	return nil, errors.New(errors.KindBusy, "the last copy")
}

func TestARefusedRemovalScrubsNoPool(t *testing.T) {
	for force, want := range map[bool]errors.Kind{false: errors.KindNoSpace, true: errors.KindBusy} {
		synctest.Test(t, func(t *testing.T) {
			p := neededPool{growingPool{newPooledCluster(), time.Now().Add(time.Hour)}}
			p.Safety.Survives = 0
			p.Nodes[0].Address = "a:1"
			p.Nodes[3].Up = false
			p.Nodes[3].Disks[0] = PoolDisk{ID: "dd", Segments: 1}
			p.services = func(s *grpc.Server) {
				poolpb.RegisterPoolAdminServer(s, p)
				poolpb.RegisterDisksServer(s, rottenDisks{})
			}
			var events []Event
			err := p.dial(t).RemoveNodeWithProgress(t.Context(), "s", force, func(e Event) { events = append(events, e) })
			if !errors.Is(err, want) || len(events) > 0 {
				t.Errorf("with force %v: %v, after %+v", force, err, events)
			}
		})
	}
}

// unreadyDisks end the scrub of disk 1 before it has begun.
type unreadyDisks struct {
	poolpb.UnimplementedDisksServer
}

func (unreadyDisks) Scrub(context.Context, *poolpb.ScrubDisksRequest) (*poolpb.ScrubDisksResponse, error) {
	return &poolpb.ScrubDisksResponse{Disks: []*poolpb.DiskScrub{{Id: 1, Problem: "only just been opened"}}}, nil
}

// withoutSpare has data on disk 1 of node a, and on disk dc of node c.
func withoutSpare(disks poolpb.DisksServer) growingPool {
	p := growingPool{pooledCluster: newPooledCluster()}
	p.Safety.Survives = 0
	p.Nodes = []PoolNode{p.Nodes[0], p.Nodes[2]}
	p.Nodes[0].Address = "a:1"
	p.Nodes[0].Disks[0] = PoolDisk{ID: slot.DiskID(1).String(), State: poolreport.OK, Segments: 1}
	p.Nodes[1].Up = false
	p.Nodes[1].Disks[0].Segments = 1
	p.services = func(s *grpc.Server) {
		poolpb.RegisterPoolAdminServer(s, p)
		poolpb.RegisterDisksServer(s, disks)
	}
	return p
}

func TestARemovalNeedsAWholeScrubOfEachLiveDisk(t *testing.T) {
	for state, refuses := range map[poolreport.DiskState]bool{poolreport.OK: true, poolreport.Failed: false} {
		synctest.Test(t, func(t *testing.T) {
			p := withoutSpare(unreadyDisks{})
			p.Nodes[0].Disks[0].State = state
			err := p.dial(t).RemoveNode(t.Context(), "c", true)
			if errors.Is(err, errors.KindIO) != refuses || slices.Contains(p.changes, "remove c") == refuses {
				t.Errorf("beside a disk that is %s: %q, %v", state, p.changes, err)
			}
		})
	}
}

func TestForgettingADiskThatMayReturnScrubsAPoolWithoutRedundancy(t *testing.T) {
	for _, c := range []struct {
		state               poolreport.DiskState
		spare               int
		acceptLoss, refuses bool
	}{
		{state: poolreport.Offline, refuses: true},
		{state: poolreport.Missing, refuses: true},
		{state: poolreport.Failed},
		{state: poolreport.Offline, spare: 1},
		{state: poolreport.Offline, acceptLoss: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := withoutSpare(rottenDisks{})
			p.SurvivesDisks = c.spare
			p.Nodes[1].Disks[0].State = c.state
			client := p.dial(t)
			_, err := client.ForgetDisk(t.Context(), "c:/my disk", c.acceptLoss)
			if c.refuses {
				if !errors.Is(err, errors.KindCorrupt) || !strings.Contains(err.Error(), "--no-scrub") {
					t.Errorf("%+v: %v", c, err)
				}
				_, err = client.ForgetDiskWithoutScrub(t.Context(), "c:/my disk", false, nil)
			}
			if err != nil {
				t.Errorf("%+v: %v", c, err)
			}
		})
	}
}
