package fileserver

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/version"
	"dfs/internal/wire/blockpb"
)

// checkLeaderVersion ends the session if the leader's release is too old for this one. From release 0.9 on, a leader
// compares the versions itself.
func checkLeaderVersion(ctx context.Context, leader grpc.ClientConnInterface) error {
	reply, err := blockpb.NewAdminClient(leader).Status(ctx, &blockpb.StatusRequest{})
	if err != nil {
		return err
	}
	var status struct{ Node, Version string }
	if err := json.Unmarshal(reply.GetJson(), &status); err != nil {
		return errors.New(errors.KindCorrupt, "cannot decode the leader's status: %w", err)
	}
	node := version.Program{Name: "node " + status.Node, Version: status.Version}
	if err := version.Check(node, version.This("this client")); err != nil {
		return errors.New(errors.KindSessionEnded, "%v", err)
	}
	return nil
}
