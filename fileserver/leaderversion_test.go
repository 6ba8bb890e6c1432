package fileserver

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/net/history"
	"dfs/tests/support/expect"
)

// leaderWithoutHistory knows no request.
type leaderWithoutHistory struct{ grpc.ClientConnInterface }

func (leaderWithoutHistory) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	return errors.Of(errors.KindNotImpl)
}

func TestAMountRefusesALeaderBefore09(t *testing.T) {
	b := &backend{history: new(history.Tracker)}
	expect.Error(t, b.admit(t.Context(), leaderWithoutHistory{}, nil), errors.KindSessionEnded, "dfs 0.8 or older")
}
