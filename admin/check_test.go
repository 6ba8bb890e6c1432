package admin

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/blockpb"
)

// A node that replays its log after a start is waited for, like one that is behind.
func TestCompareAfterStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ready := time.Now().Add(20 * time.Second)
		client := (&fakeCluster{reports: healthyReports("a"), chunks: func(string) ([]*blockpb.ChunkHash, error) {
			if time.Now().Before(ready) {
				return nil, errors.Of(errors.KindNotReached)
			}
			return nil, nil
		}}).dial(t)
		_, err := client.Compare(t.Context(), time.Second, nil)
		wantError(t, err, errors.KindTimeout, "node a still replays its log")
		if _, err := client.Compare(t.Context(), time.Minute, nil); err != nil {
			t.Error(err)
		}
	})
}

// A chunk that is being written is no difference.
func TestCompareFindsDifferences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var writes atomic.Uint64
		f := &fakeCluster{reports: healthyReports("a", "b"), chunks: func(addr string) ([]*blockpb.ChunkHash, error) {
			return []*blockpb.ChunkHash{
				{Chunk: 1, LastIndex: 7, Hash: []byte("same")},
				{Chunk: 2, LastIndex: 7, Hash: []byte(addr)},
				{Chunk: 3, LastIndex: writes.Add(1), Hash: []byte(addr)},
			}, nil
		}}
		result, err := f.dial(t).Compare(t.Context(), time.Second, nil)
		if err != nil {
			t.Fatal(err)
		}
		if d := result.Differences; len(d) != 1 || d[0].Chunk != 2 || d[0].Copies[1].Node != "b" {
			t.Errorf("%+v", d)
		}
		wantError(t, result.Err(), errors.KindCorrupt, "differ in 1 chunks")
	})
}

// The leader refuses to be held while there are other voters, so a follower that is about to be ready is preferred.
func TestCheckable(t *testing.T) {
	nodes := verdict.Nodes{
		{ReachedAt: "leader", Role: "leader", Details: &raftstore.Status{Ready: true}},
		{ReachedAt: "copying", Role: "follower", Details: &raftstore.Status{CatchUp: raftstore.Progress{Active: true}}},
		{ReachedAt: "replaying", Role: "follower", Details: &raftstore.Status{}},
		{ReachedAt: "ready", Role: "follower", Details: &raftstore.Status{Ready: true}},
	}
	for i, want := range []string{"leader", "leader", "replaying", "ready"} {
		if got, err := (&Status{members: nodes[:i+1]}).checkable(""); got != want {
			t.Errorf("of the first %d nodes: %q (%v), want %q", i+1, got, err, want)
		}
	}
}
