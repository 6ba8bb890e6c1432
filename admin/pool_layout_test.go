package admin

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
)

// arrangingPool expects one request.
type arrangingPool struct {
	*pooledCluster
	want *poolpb.ArrangeRequest
}

func (p arrangingPool) Arrange(_ context.Context, in *poolpb.ArrangeRequest) (*poolpb.ArrangeResponse, error) {
	if !proto.Equal(in, p.want) {
		return nil, errors.New(errors.KindInvalid, "the request is %v", in)
	}
	return &poolpb.ArrangeResponse{SizeBytes: 3, UsedBytes: 2, ConvertBytes: 1, Notes: []string{"note"}}, nil
}

func TestSetPoolLayoutReturnsTheLeadersForecast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := arrangingPool{newPooledCluster(), &poolpb.ArrangeRequest{Parity: 2, DryRun: true,
			Settings: &poolpb.ConfigureRequest{Enable: true, HealAfterSeconds: 60}}}
		p.services = func(s *grpc.Server) { poolpb.RegisterPoolAdminServer(s, p) }
		got, err := p.dial(t).SetPoolLayout(t.Context(),
			PoolLayout{HealAfter: time.Minute, Enable: true, Parity: 2, DryRun: true})
		want := PoolForecast{SizeBytes: 3, UsedBytes: 2, ConvertBytes: 1, Notes: []string{"note"}}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}
