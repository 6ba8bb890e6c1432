package main

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/errors"
	"dfs/internal/wire/blockpb"
)

// TestMayRemove: only the removal of a voter is refused where too few would remain.
func TestMayRemove(t *testing.T) {
	members := []*blockpb.AdminMember{{Node: "a", Voter: true}, {Node: "b", Voter: true}, {Node: "copying"}}
	for id, refused := range map[string]bool{"a": true, "copying": false, "nobody": false} {
		if err := mayRemove(members, id); (err != nil) != refused {
			t.Errorf("%s: %v", id, err)
		}
	}
	if err := mayRemove(append(members, &blockpb.AdminMember{Node: "c", Voter: true}, &blockpb.AdminMember{Node: "d", Voter: true}), "a"); err != nil {
		t.Error(err)
	}
}

// deposedNode removes member b, but loses its leadership before it can say so.
type deposedNode struct {
	startingNode
	removed atomic.Bool
}

func (n *deposedNode) Members(context.Context, *blockpb.MembersRequest) (*blockpb.MembersResponse, error) {
	if n.removed.Load() {
		return &blockpb.MembersResponse{}, nil
	}
	return &blockpb.MembersResponse{Members: []*blockpb.AdminMember{{Node: "b"}}}, nil
}

func (n *deposedNode) RemoveNode(context.Context, *blockpb.RemoveNodeRequest) (*blockpb.RemoveNodeResponse, error) {
	if n.removed.Swap(true) {
		return nil, errors.Of(errors.KindNotExist)
	}
	return nil, errors.Of(errors.KindUnavailable)
}

func TestRemovalOverAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := operatorOf(t, &deposedNode{})
		if err := o.removeNode(t.Context(), "b", false); err != nil {
			t.Error(err)
		}
		if err := o.removeNode(t.Context(), "b", false); !errors.Is(err, errors.KindNotExist) {
			t.Error("of a node that is no member:", err)
		}
	})
}

// youngCluster answers in turns as a leader with few entries and as a node that has not joined yet.
type youngCluster struct {
	startingNode
	asked atomic.Int32
}

func (n *youngCluster) Status(context.Context, *blockpb.StatusRequest) (*blockpb.StatusResponse, error) {
	if n.asked.Add(1)%2 == 1 {
		return &blockpb.StatusResponse{Json: []byte(`{"Role": "Leader", "Ready": true, "AppliedIndex": 9}`)}, nil
	}
	return &blockpb.StatusResponse{Json: []byte(`{"Role": "Starting", "Ready": true}`)}, nil
}

func TestEmptyNodeHasNotCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second+catchUpPoll/2)
		defer cancel()
		if err := operatorOf(t, &youngCluster{}).waitCaughtUp(ctx, "b", "a:1"); !errors.Is(err, errors.KindInterrupted) {
			t.Error(err)
		}
	})
}
