package raftstore

import (
	"os"
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/raftnet"
)

// restartAt stops every node and starts it at its new address.
func (c *cluster) restartAt(addresses map[string]string) {
	c.closeAll()
	c.moved = addresses
	for id := range addresses {
		n := c.startWith(id, func(o *Options) { o.Bootstrap = nil })
		c.eventually(id+" runs", func() bool { return n.raft.Load() != nil })
	}
}

// TestAllMembersMove: members that have all moved elect a leader once they learn the new addresses. After the leader
// has recorded the addresses, a restart needs no routes.
func TestAllMembersMove(t *testing.T) {
	for name, addresses := range map[string]map[string]string{
		"new addresses":     {"a": "a:2", "b": "b:2", "c": "c:2"},
		"rotated addresses": {"a": addrOf("b"), "b": addrOf("c"), "c": addrOf("a")},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			c.startAll()
			w := c.writer('x')
			w.write(7, 0, 2, 'A', 2)
			c.restartAt(addresses)
			time.Sleep(5 * time.Second)
			if slices.ContainsFunc(c.running(), func(n *testNode) bool { return n.isRaftLeader() }) {
				t.Fatal("a leader was elected without routes")
			}
			for _, n := range c.running() {
				for id, addr := range addresses {
					must(t, n.LearnAddress(t.Context(), blockstore.NodeID(id), addr))
				}
			}
			for id, addr := range addresses {
				must(t, c.leader().AddNonvoter(t.Context(), blockstore.NodeID(id), addr))
			}
			c.restartAt(addresses)
			w.write(7, 2, 1, 'B', 1)
			c.caughtUp(w.last)
			for _, n := range c.running() {
				n.check(t, w.last, 7, 0, 2, 'A')
				for _, m := range n.Members() {
					if !m.Voter || m.Address != addresses[string(m.ID)] {
						t.Errorf("node %s lists %+v", n.id, m)
					}
				}
			}
		})
	}
}

// TestRoutesAreCheckedAndExpire: a route leads to the member's own data directory only, and does not last.
func TestRoutesAreCheckedAndExpire(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.startAll()
		c.writer('x')
		a := c.node("a")
		routed := func() (list []string) {
			for _, m := range a.Members() {
				if m.MovedTo != "" {
					list = append(list, m.MovedTo)
				}
			}
			return list
		}
		c.stop("b")
		c.stop("c")
		must(t, os.RemoveAll(c.dirOf("c")))
		c.moved = map[string]string{"b": "b:2", "c": "c:2"}
		c.startWith("b", joining(a))
		emptied := c.startWith("c", joining(a))
		c.eventually("c waits to be added", func() bool { return emptied.raft.Load() != nil })

		must(t, a.LearnAddress(t.Context(), "c", "c:2"))
		must(t, a.LearnAddress(t.Context(), "c", "b:2"))
		if err := a.LearnAddress(t.Context(), "b", "nobody:1"); err == nil || len(routed()) > 0 {
			t.Fatalf("wrong addresses: error %v, routes to %v", err, routed())
		}
		must(t, a.LearnAddress(t.Context(), "b", "b:2"))
		if got := routed(); !slices.Equal(got, []string{"b:2"}) {
			t.Fatalf("routes to %v", got)
		}
		time.Sleep(raftnet.RouteLifetime)
		if got := routed(); len(got) > 0 {
			t.Errorf("routes to %v have not expired", got)
		}
	})
}
