package setup

import (
	"context"
	stderrors "errors"
	"testing"

	"dfs/admin"
	"dfs/internal/base/errors"
)

var errNoLeader = errors.New(errors.KindUnavailable, "no leader found")

// replayingNode lets one wait for a leader fail for each index in applied, and then reports that index. Later waits succeed.
type replayingNode struct {
	applied []uint64
	waits   int
}

func (n *replayingNode) StatusWithLeader(context.Context) (*admin.Status, error) {
	n.waits++
	if n.waits > len(n.applied) {
		return &admin.Status{}, nil
	}
	return nil, errNoLeader
}

func (n *replayingNode) Status(ctx context.Context) (*admin.Status, error) {
	return &admin.Status{Nodes: []admin.Node{{Applied: n.applied[n.waits-1]}}}, ctx.Err()
}

func TestAdoptWaitsWhileTheLogIsApplied(t *testing.T) {
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	for name, c := range map[string]struct {
		applied     []uint64
		interrupted bool
		waits       int
		want        error
	}{
		"a short log":       {waits: 1},
		"a long log":        {applied: []uint64{100, 200, 300}, waits: 4},
		"a stuck node":      {applied: []uint64{100, 200, 200, 300}, waits: 3, want: errNoLeader},
		"a silent node":     {applied: []uint64{0, 100}, waits: 1, want: errNoLeader},
		"the user's Ctrl-C": {applied: []uint64{100}, interrupted: true, waits: 1, want: errNoLeader},
	} {
		ctx := t.Context()
		if c.interrupted {
			ctx = interrupted
		}
		node := &replayingNode{applied: c.applied}
		status, err := awaitReplay(ctx, node)
		if !stderrors.Is(err, c.want) || (status == nil) == (err == nil) || node.waits != c.waits {
			t.Errorf("%s: %v after %d waits, want %v after %d", name, err, node.waits, c.want, c.waits)
		}
	}
}
