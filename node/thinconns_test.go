package node

import (
	"context"
	"maps"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/wire/clusterpb"
	"dfs/internal/wire/filepb"
)

// TestWhichConnectionsAreThin tells the servers apart by their limits for a request.
func TestWhichConnectionsAreThin(t *testing.T) {
	c := startTLSCluster(t, succeeded(pki.NewCA()), 1)
	h := c.nodes[0].host
	all, thin := slices.Sorted(maps.Keys(h.grpc.GetServiceInfo())), slices.Sorted(maps.Keys(h.thin.GetServiceInfo()))
	if !slices.Equal(all, thin) {
		t.Errorf("thin clients get the services %v, others %v", thin, all)
	}
	const info, files = clusterpb.Cluster_Info_FullMethodName, filepb.Files_StatFS_FullMethodName
	for _, want := range []struct {
		role  pki.Role
		first string
		thin  bool
	}{
		{pki.RoleMount, info, false}, {pki.RoleMount, files, true}, {pki.RoleClient, info, true},
		{pki.RoleMonitor, info, true}, {pki.RoleShare, info, true},
	} {
		conn := succeeded(grpc.NewClient(c.addrs[0], cluster.DialOptions(nil, cluster.Dialer(c.dialer(want.role)))...))
		succeeded(0, callEmpty(t.Context(), conn, want.first, false))
		err := conn.Invoke(t.Context(), info, &filepb.WriteRequest{Data: make([]byte, 2<<20)}, &filepb.Empty{})
		if errors.Is(err, errors.KindTooBig) != want.thin {
			t.Errorf("%+v: a request of 2 MiB: %v", want, err)
		}
		succeeded(0, conn.Close())
	}
}

func TestLateFirstCallKeepsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listener, dials := bufconn.Listen(64<<10), 0
		server := grpc.NewServer(grpc.Creds(thinDispatcher{cluster.TransportCredentials(nil), transport.NewQueue(nil)}))
		go func() { _ = server.Serve(listener) }()
		defer server.Stop()
		dial := func(ctx context.Context, _ string) (net.Conn, error) {
			dials++
			return listener.DialContext(ctx)
		}
		conn := succeeded(grpc.NewClient("passthrough:node", cluster.DialOptions(nil, dial)...))
		defer func() { _ = conn.Close() }()
		conn.Connect()
		time.Sleep(10 * firstCallWait)
		if err := callEmpty(t.Context(), conn, "/no/Such", false); !errors.Is(err, errors.KindNotImpl) || dials != 1 {
			t.Errorf("after %d dials: %v", dials, err)
		}
	})
}
