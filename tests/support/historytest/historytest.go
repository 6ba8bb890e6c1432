// Package historytest completes a fake node: a thin client uses a connection only after the service History has replied.
package historytest

import (
	"context"

	"google.golang.org/grpc"

	"dfs/internal/wire/clusterpb"
)

// Register serves the history of a store that is never rolled back.
func Register(server *grpc.Server) { clusterpb.RegisterHistoryServer(server, unbroken{}) }

type unbroken struct {
	clusterpb.UnimplementedHistoryServer
}

func (unbroken) Confirm(context.Context, *clusterpb.ConfirmRequest) (*clusterpb.ConfirmResponse, error) {
	return &clusterpb.ConfirmResponse{}, nil
}
