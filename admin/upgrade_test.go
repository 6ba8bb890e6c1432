package admin

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/wire/upgradepb"
)

// busyLeader first meets a session that begins during the check, then one that has not attached yet.
type busyLeader struct {
	upgradepb.UnimplementedUpgradeServer
	calls atomic.Int32
}

func (l *busyLeader) Finish(context.Context, *upgradepb.FinishRequest) (*upgradepb.StatusResponse, error) {
	switch l.calls.Add(1) {
	case 1:
		return nil, errors.Of(errors.KindAgain)
	case 2:
		return &upgradepb.StatusResponse{Supported: 1, Sessions: []*upgradepb.Participant{{Name: "desk"}}}, nil
	}
	return &upgradepb.StatusResponse{Supported: 1, Active: 1}, nil
}

func TestFinishUpgradeWaitsForNewSessions(t *testing.T) {
	leader := &busyLeader{}
	f := &fakeCluster{reports: healthyReports("a"), services: func(s *grpc.Server) { upgradepb.RegisterUpgradeServer(s, leader) }}
	if s, err := f.dial(t).FinishUpgrade(t.Context()); err != nil || len(s.Active) != 1 {
		t.Errorf("%+v, %v", s, err)
	}
}

// leaderWithABoxOff has one member that does not reply.
type leaderWithABoxOff struct {
	upgradepb.UnimplementedUpgradeServer
}

func (leaderWithABoxOff) Finish(context.Context, *upgradepb.FinishRequest) (*upgradepb.StatusResponse, error) {
	return &upgradepb.StatusResponse{Supported: 131, Active: 3,
		Nodes: []*upgradepb.Participant{{Name: "a", Version: "0.7", Features: 511}, {Name: "attic"}}}, nil
}

func TestFinishUpgradeAdvisesToStartTheBoxThatIsOff(t *testing.T) {
	serve := func(s *grpc.Server) { upgradepb.RegisterUpgradeServer(s, leaderWithABoxOff{}) }
	f := &fakeCluster{reports: healthyReports("a"), services: serve}
	_, err := f.dial(t).FinishUpgrade(t.Context())
	if !errors.Is(err, errors.KindBusy) || !strings.Contains(err.Error(), "Start node attic") ||
		strings.Contains(err.Error(), "new binary") {
		t.Errorf("got %v", err)
	}
}
