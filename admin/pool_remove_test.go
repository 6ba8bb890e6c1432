package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	poolreport "dfs/pool/report"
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
