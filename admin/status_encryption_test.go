package admin

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/wire/encryptionpb"
	"dfs/internal/wire/poolpb"
)

// askedMembers counts the questions about encryption.
type askedMembers struct {
	encryptionpb.UnimplementedEncryptionServer
	count atomic.Int32
}

func (a *askedMembers) Member(context.Context, *encryptionpb.MemberRequest) (*encryptionpb.MemberState, error) {
	a.count.Add(1)
	return &encryptionpb.MemberState{Settings: &encryptionpb.Settings{Recovery: "age1new", Manual: true}}, nil
}

func statusOfLocked(t *testing.T, features blockstore.Features, locked ...string) (_ *Status, asked int32) {
	t.Helper()
	members := new(askedMembers)
	f := &fakeCluster{reports: healthyReports("a", "b", "c"), locked: locked,
		services: func(s *grpc.Server) {
			encryptionpb.RegisterEncryptionServer(s, members)
			poolpb.RegisterPoolAdminServer(s, poolpb.UnimplementedPoolAdminServer{})
		}}
	f.reports["a:1"].ActiveFeatures = features
	s, err := f.dial(t).Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s, members.count.Load()
}

func TestStatusNamesLockedMembers(t *testing.T) {
	s, asked := statusOfLocked(t, blockstore.FeatureEncryption, "c:1")
	if s.Nodes[2].State != StateLocked || s.Verdict != Degraded || asked != 2 || s.Encryption.Mode != ModeManual {
		t.Errorf("after %d questions: %s; %+v", asked, s.Summary(), s.Encryption)
	}
	if err := unreachable(s.members[2]); !strings.Contains(err.Error(), "node c is locked; run dfs unlock") {
		t.Errorf("a command that needs the member says: %v", err)
	}
	s, _ = statusOfLocked(t, blockstore.FeatureEncryption, "a:1", "b:1", "c:1")
	if len(s.members.In(StateLocked)) != 3 || !strings.Contains(s.Next, "dfs unlock") {
		t.Errorf("all are locked: %s", s.Summary())
	}
}

func TestOtherClustersAreNotAskedAboutEncryption(t *testing.T) {
	if s, asked := statusOfLocked(t, 0); asked != 0 || s.Encryption != nil {
		t.Errorf("%d questions: %+v", asked, s.Encryption)
	}
}

func TestNewClusterIsEncryptedBeforeItHasTheFeature(t *testing.T) {
	f := &fakeCluster{reports: healthyReports("a"),
		services: func(s *grpc.Server) { encryptionpb.RegisterEncryptionServer(s, new(askedMembers)) }}
	if s, err := f.dial(t).StatusWithEncryption(t.Context()); err != nil || s.Encryption == nil {
		t.Errorf("%+v, %v", s, err)
	}
}

// The fake's pool service fails.
func TestFailedQuestionAboutPoolDisksIsShown(t *testing.T) {
	s, _ := statusOfLocked(t, blockstore.FeatureEncryption)
	if shown, err := json.Marshal(s.Encryption); !strings.Contains(string(shown), `"disks_unknown":true`) {
		t.Errorf("got %s, %v", shown, err)
	}
}
