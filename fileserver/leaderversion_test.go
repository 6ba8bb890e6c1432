package fileserver

import (
	"context"
	"encoding/json"
	"testing"

	"google.golang.org/grpc"

	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/history"
	"dfs/internal/wire/blockpb"
	"dfs/tests/support/expect"
)

// leaderWithoutHistory knows only the request for its status.
type leaderWithoutHistory struct {
	grpc.ClientConnInterface
	version string
}

func (l leaderWithoutHistory) Invoke(_ context.Context, method string, _, reply any, _ ...grpc.CallOption) (err error) {
	if method != blockpb.Admin_Status_FullMethodName {
		return errors.Of(errors.KindNotImpl)
	}
	reply.(*blockpb.StatusResponse).Json, err = json.Marshal(raftstore.Status{Node: "box", Version: l.version})
	return err
}

func TestAMountRefusesALeaderBefore08(t *testing.T) {
	admit := func(version string) error {
		b := &backend{history: new(history.Tracker)}
		return b.admit(t.Context(), leaderWithoutHistory{version: version}, nil)
	}
	expect.NoError(t, admit("0.8.0+67f211f"))
	expect.Error(t, admit("9524aa8"), errors.KindSessionEnded, "node box runs dfs 9524aa8")
}
