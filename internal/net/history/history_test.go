package history

import (
	"context"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/wire/clusterpb"
)

type silentLeader struct{ clusterpb.HistoryClient }

func (silentLeader) Confirm(ctx context.Context, _ *clusterpb.ConfirmRequest, _ ...grpc.CallOption) (*clusterpb.ConfirmResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// A read asks too, for its access time, and has no deadline.
func TestTheLastReplyCountsWhileTheLeaderIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := Tracker{node: silentLeader{}, age: clusterpb.Age_AGE_OLD}
		if err := tracker.Writable(context.Background()); !errors.Is(err, errors.KindReadOnly) {
			t.Errorf("got %v, want the refusal of an old store", err)
		}
	})
}
