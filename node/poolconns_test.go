package node

import (
	"strings"
	"testing"

	"dfs/internal/auth/pki"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/pool"
	"dfs/pool/poolrpc"
)

// reachesDisks reports whether the node's disks reply on a pool connection.
func (c *tlsCluster) reachesDisks(t *testing.T, dial transport.DialFunc) bool {
	nodes := succeeded(cluster.Dial(c.addrs, cluster.Options{Dialer: dial}))
	defer nodes.Close()
	client := poolrpc.Dial(nodes, poolrpc.Options{})
	defer client.Close()
	_, err := client.Summary(t.Context(), pool.Location{Disk: 1, Address: c.addrs[0]}, 1)
	return err != nil && strings.Contains(err.Error(), "on node n1")
}

func TestPoolConnectionsNeedARole(t *testing.T) {
	t.Parallel()
	c := startTLSCluster(t, succeeded(pki.NewCA()), 1)
	for role, want := range map[pki.Role]bool{pki.RoleNode: true, pki.RoleStorage: true, pki.RoleAdmin: true,
		pki.RoleMount: true, pki.RoleClient: false, pki.RoleMonitor: false, pki.RoleShare: false} {
		if got := c.reachesDisks(t, c.dialer(role)); got != want {
			t.Errorf("role %s: accepted %v, want %v", role, got, want)
		}
	}
	if c.reachesDisks(t, transport.Dial) {
		t.Error("a TLS node has accepted a plain pool connection")
	}
	if !startTLSCluster(t, nil, 1).reachesDisks(t, transport.Dial) {
		t.Error("a plain node has refused a pool connection")
	}
}
