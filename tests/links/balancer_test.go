package links

import (
	"io"
	"net"
	"os"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// The first connection to the balancer reaches one node, and all later ones another.
func TestThinMountThroughALoadBalancer(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{NoPool: true, Mounts: 1})
	balancer := expect.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer balancer.Close()
	go func() {
		for to := c.Nodes[0]; ; to = c.Nodes[1] {
			client, err := balancer.Accept()
			if err != nil {
				return
			}
			go relayTo(to.Address, client)
		}
	}()
	must(t, os.Chmod(c.Mounts[0].Dir, 0o777))
	thin := c.Mount("--via", balancer.Addr().String())
	// A change of the node would cost the lock, and fail the descriptor.
	testcluster.RunProgram(t, "sh", "-c", `exec 3>"$0" && flock 3 && dd if=/dev/urandom bs=256K count=4 >&3`,
		thin.Path("file"))
	harness.SameTree(t, "through the balancer", harness.Hashes(t, c.Mounts[0].Dir), harness.Hashes(t, thin.Dir))
}

func relayTo(address string, client net.Conn) {
	defer client.Close()
	node, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer node.Close()
		_, _ = io.Copy(node, client)
	}()
	_, _ = io.Copy(client, node)
}
