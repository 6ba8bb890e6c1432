package replace

import (
	"path/filepath"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

// restartElsewhere stops all nodes and starts each at a new address.
func (o operator) restartElsewhere() {
	for _, n := range o.Nodes {
		n.Kill()
	}
	for _, n := range o.Nodes {
		n.SetAddress(harness.FreeAddress(o.t))
		n.StartWith()
	}
}

// All nodes come back at new addresses. Status says so, and one command moves the cluster with all its replicas.
func TestAllAddressesChange(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 3)
	o.restartElsewhere()
	v := o.waitCause("^no leader: 3 of 3 nodes answer; node a has moved from .*; node b has moved .*; node c has moved")
	o.expect(3, "(?s)moved to "+o.Nodes[0].Address+".*\ndown: .*Next: dfs node move", "status "+o.Addresses())
	o.expect(3, "with the new addresses of b, c", "status "+o.Nodes[0].Address)
	o.refuse(3, "give the new address of each", "node move "+o.Nodes[0].Address)

	o.follow(v, "node a is now at .*\nnode b is now at .*\nnode c is now at "+o.Nodes[2].Address)
	o.follow(v, "every node answers at its recorded address")
	o.waitHealthy()
	for _, n := range o.Status() {
		if n.Details.CatchUp.Bytes > 0 {
			t.Errorf("node %s has copied %d bytes", n.Node, n.Details.CatchUp.Bytes)
		}
	}
	for _, n := range o.Nodes { // the addresses are durable
		n.Kill()
	}
	for _, n := range o.Nodes {
		n.Start()
	}
	o.checkRedundant(o.Nodes[0])
}

// A majority moves while the third node is down. That node follows later.
func TestMoveWithANodeDown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 3)
	all, late := o.Nodes, o.Nodes[2]
	late.Kill()
	o.Nodes = all[:2]
	o.restartElsewhere()
	o.expect(0, "node b is now at .*\nnode c does not answer and keeps the address", "node move "+o.Addresses())
	o.write("/meanwhile")

	o.Nodes = all
	late.SetAddress(harness.FreeAddress(t))
	late.StartWith()
	o.expect(0, "(?m)^node c is now at "+late.Address, "node move "+o.Addresses())
	o.checkRedundant(o.Nodes[0])
}

// A copy of a node that runs beside the original must not take over its membership.
func TestCloneIsNotMoved(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 1)
	original := o.Nodes[0]
	original.Process().Stop()
	clone := *original
	clone.Data, clone.Address = filepath.Join(o.Dir, "clone"), harness.FreeAddress(t)
	smalldisk.Run(t, "cp", "-a", original.Data, clone.Data) // keeps holes
	original.Start()
	clone.StartWith("--data", clone.Data, "--listen", clone.Address, "--advertise", clone.Address)
	defer clone.Kill()
	o.Nodes = append(o.Nodes, &clone)
	o.waitCause("a second process runs as node a, at " + clone.Address)
	o.refuse(1, "stop the nodes at the old addresses first", "node move "+clone.Address)
}

// The only node gets a new address, which dfs node add records as well as dfs node move does.
func TestOnlyNodeMoves(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 1)
	o.restartElsewhere()
	o.expect(0, "node a votes", "node add -c "+o.Addresses()+" a "+o.Addresses())
	o.waitHealthy()

	o.restartElsewhere()
	o.follow(o.waitCause("node a has moved from"), "node a is now at "+o.Addresses())
	o.waitHealthy()
	o.expect(0, "^"+content+"$", "read -c "+o.Addresses()+" /before")
}

// One node grows to three. On the way it moves, as it must if it has listened on loopback so far.
func TestOneNodeGrowsToThree(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := newOperator(t, 1)
	o.restartElsewhere()
	o.follow(o.waitCause("node a has moved"), "node a is now at")
	addVoter(o.Cluster, "b")
	o.expect(0, "healthy: only two nodes vote.*; one more failure stops", "status --wait-healthy --check "+o.Addresses())
	addVoter(o.Cluster, "c")
	o.checkRedundant(o.Nodes[0])
}

// Without TLS, each new node needs dfs node add, which status suggests.
func TestOnePlainNodeGrowsToThree(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := startOperator(t, harness.Options{Nodes: 1})
	o.expect(0, "healthy: the only node is up; there is no second copy", "status --check "+o.Addresses())
	o.restartElsewhere()
	first := o.Addresses()
	o.waitCause("node a has moved")
	b := o.Add("b")
	o.refuse(1, "dfs node move", "node add "+first+" b "+b.Address)
	o.expect(0, "node a is now at", "node move "+first)
	o.expect(0, "node b votes", "node add "+first+" b "+b.Address)
	o.expect(0, "healthy: only two nodes vote.*; one more failure stops", "status --wait-healthy --check "+first)

	c := o.Add("c")
	var v verdict
	harness.Eventually(t, patience, "status to suggest adding c", func() bool {
		v = o.waitCause("only two nodes vote")
		return v.Next == "dfs node add -c "+o.Addresses()+" c "+c.Address
	})
	o.follow(v, "node c votes")
	o.checkRedundant(o.Nodes[0])
}
