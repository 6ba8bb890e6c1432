package main

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/cluster"
	"dfs/internal/errors"
	"dfs/internal/wire/blockpb"
)

// startingNode answers as a node does that replays its log until ready.
type startingNode struct {
	blockpb.UnimplementedAdminServer
	ready time.Time
}

func (n *startingNode) Info() cluster.Info {
	return cluster.Info{Node: "a", ClusterID: "X", Members: []cluster.Member{{Node: "a", Address: "a:1", Voter: true}}, MembersIndex: 1,
		Leadership: blockstore.Leadership{Leader: "a", Address: "a:1", Self: true, Term: 1}}
}

func (n *startingNode) Status(context.Context, *blockpb.StatusRequest) (*blockpb.StatusResponse, error) {
	return &blockpb.StatusResponse{Json: []byte(`{"Node": "a"}`)}, nil
}

func (n *startingNode) ChunkHashes(*blockpb.ChunkHashesRequest, grpc.ServerStreamingServer[blockpb.ChunkHashesResponse]) error {
	if time.Now().Before(n.ready) {
		return errors.New(errors.KindNotReached, "node a has applied index 7, not yet what may be read at 0")
	}
	return nil
}

type fakeNode interface {
	cluster.Source
	blockpb.AdminServer
}

// operatorOf connects to a cluster in which n answers at every address.
func operatorOf(t *testing.T, n fakeNode) *operator {
	ln, srv := bufconn.Listen(1<<16), grpc.NewServer(cluster.ServerOptions(nil)...)
	t.Cleanup(srv.Stop)
	cluster.Register(srv, n)
	blockpb.RegisterAdminServer(srv, n)
	go func() { _ = srv.Serve(ln) }()
	cl, err := cluster.Dial([]string{"a:1"}, cluster.Options{Dialer: func(ctx context.Context, _ string) (net.Conn, error) { return ln.DialContext(ctx) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	if err := cl.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	return &operator{cluster: cl, out: io.Discard, errs: io.Discard, leaderWait: time.Minute}
}

// TestCompareAfterStart: a node that replays its log after a start is waited for like one that is behind.
func TestCompareAfterStart(t *testing.T) {
	for wait, want := range map[time.Duration]string{time.Minute: "", time.Second: "node a still replays its log"} {
		synctest.Test(t, func(t *testing.T) {
			err := operatorOf(t, &startingNode{ready: time.Now().Add(20 * time.Second)}).compare(t.Context(), wait)
			if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("compare, waiting %v: %v", wait, err)
			}
		})
	}
}

// TestCheckable: the leader refuses to be held while there are others, so a follower that is about to be ready is the better choice.
func TestCheckable(t *testing.T) {
	var copying raftstore.Status
	copying.CatchUp.Active = true
	list := []nodeStatus{
		{Address: "leader", Role: "leader", Details: &raftstore.Status{Ready: true}},
		{Address: "copying", Role: "follower", Details: &copying},
		{Address: "replaying", Role: "follower", Details: &raftstore.Status{}},
		{Address: "ready", Role: "follower", Details: &raftstore.Status{Ready: true}},
	}
	for i, want := range []string{"leader", "leader", "replaying", "ready"} {
		if got, err := checkable(list[:i+1], ""); got != want {
			t.Errorf("of the first %d nodes: %q (%v), want %q", i+1, got, err, want)
		}
	}
}
