package admin

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/sessionpb"
	"dfs/tests/support/expect"
)

// sleepingLaptop is a leader that lacks the call Rescued, as release 0.5 does.
type sleepingLaptop struct {
	sessionpb.UnimplementedSessionsServer
}

func (sleepingLaptop) List(context.Context, *sessionpb.ListRequest) (*sessionpb.ListResponse, error) {
	list, err := json.Marshal([]lockstate.Client{{ID: 1, State: lockstate.Active},
		{ID: 2, Name: "laptop", State: lockstate.Absent, AbsentFor: time.Hour}})
	return &sessionpb.ListResponse{Json: list}, err
}

type rescuedFiles struct{ sleepingLaptop }

func (rescuedFiles) Rescued(context.Context, *sessionpb.RescuedRequest) (*sessionpb.RescuedResponse, error) {
	return &sessionpb.RescuedResponse{Directories: []*sessionpb.RescuedDirectory{{Folder: "dfs-rescued", Uid: 7}}}, nil
}

func statusWith(t *testing.T, sessions sessionpb.SessionsServer) *Status {
	f := &fakeCluster{reports: healthyReports("a", "b", "c")}
	f.services = func(s *grpc.Server) { sessionpb.RegisterSessionsServer(s, sessions) }
	return expect.Value(f.dial(t).Status(t.Context()))
}

func TestStatusListsAbsentSessionsAndWarnsOfRescuedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := statusWith(t, sleepingLaptop{})
		want := []AbsentSession{{ID: 2, Name: "laptop", AbsentFor: time.Hour}}
		if s.Verdict != Healthy || len(s.Warnings)+len(s.Faults) > 0 || !slices.Equal(s.Absent, want) {
			t.Errorf("with a sleeping laptop: %+v", s)
		}
		s = statusWith(t, rescuedFiles{})
		if s.Verdict != Healthy || len(s.Warnings) != 1 || s.Warnings[0].Subject != "/dfs-rescued/7" {
			t.Errorf("with rescued files: %+v", s)
		}
	})
}
