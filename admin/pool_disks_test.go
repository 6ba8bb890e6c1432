package admin

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
)

// releasedDisks is a node without encryption. It would ignore new fields of a request that it knows.
type releasedDisks struct {
	poolpb.UnimplementedDisksServer
}

func (releasedDisks) Add(context.Context, *poolpb.AddDiskRequest) (*poolpb.AddDiskResponse, error) {
	return &poolpb.AddDiskResponse{Id: 1}, nil
}

func TestAnOlderNodeDoesNotIgnoreAnAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{reports: healthyReports("a")}
		f.services = func(s *grpc.Server) { poolpb.RegisterDisksServer(s, releasedDisks{}) }
		_, err := f.dial(t).AddOrAdmitDisk(t.Context(), "a:1", "/d")
		if !errors.Is(err, errors.KindNotSupported) || !strings.Contains(err.Error(), "without encryption: upgrade it") {
			t.Errorf("got %v, want the advice to upgrade", err)
		}
	})
}
