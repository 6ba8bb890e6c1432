package node

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/stats"
	"dfs/internal/wire/filepb"
	"dfs/node/observe/metrics"
)

// fileCalls times the calls of the file service, by their full gRPC names. The set of keys is fixed.
type fileCalls map[string]*stats.Histogram

var fileCallPrefix = "/" + filepb.Files_ServiceDesc.ServiceName + "/"

func newFileCalls() fileCalls {
	calls := fileCalls{}
	for _, m := range filepb.Files_ServiceDesc.Methods {
		calls[fileCallPrefix+m.MethodName] = new(stats.Histogram)
	}
	return calls
}

func (c fileCalls) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if h := c[info.FullMethod]; h != nil {
		defer h.Since(time.Now())
	}
	return handle(ctx, request)
}

// Stats returns what the node exports as metrics.
func (n *Node) Stats() metrics.Node {
	s := metrics.Node{Status: n.group.adminNode().Status(), Operations: map[string]stats.Snapshot{}}
	for method, h := range n.host.fileCalls {
		s.Operations[strings.ToLower(strings.TrimPrefix(method, fileCallPrefix))] = h.Snapshot()
	}
	s.Snapshots, _ = n.group.snapshots.Overview() // only a leader has one
	if pool, leading := n.group.pool.leader.Overview(); leading {
		s.Pool = &pool
	}
	if n.group.replica.Leadership().Self {
		s.Jobs = n.group.jobs.Known()
	}
	s.Quotas, _ = n.group.quotas.Reports()
	s.Sessions, _ = n.group.locks.Inspector().Sessions(0)
	return s
}
