package access

import (
	"context"
	"log/slog"
	"testing"

	"google.golang.org/grpc"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/wire/clusterpb"
)

// The test of every role against a real node is in package node.

func TestCallWithoutRowIsRefused(t *testing.T) {
	for _, role := range pki.Roles() {
		if err := Check(pki.Identity{Role: role}, "/dfs.block.v1.Admin/Unlisted"); !errors.Is(err, errors.KindAccess) {
			t.Errorf("%s: %v", role, err)
		}
	}
}

func TestUnverifiedCallerIsRefused(t *testing.T) {
	e := &enforcer{log: slog.New(slog.DiscardHandler)}
	info := &grpc.UnaryServerInfo{FullMethod: clusterpb.Cluster_Info_FullMethodName}
	_, err := e.unary(t.Context(), nil, info, func(context.Context, any) (any, error) { return "served", nil })
	if !errors.Is(err, errors.KindAccess) {
		t.Errorf("a call without a caller: %v", err)
	}
}
