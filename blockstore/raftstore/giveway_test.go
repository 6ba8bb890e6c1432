package raftstore

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/mux"
	"dfs/tests/support/expect"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/tier"
)

// boxFault is a way in which a node's link half works. Open connections still carry small packets.
type boxFault string

const (
	firewallDrops   boxFault = "a firewall that drops"
	firewallRejects boxFault = "a firewall that rejects"
	smallMTU        boxFault = "a small MTU"
	slowHandshakes  boxFault = "handshakes that stall"
)

// faultyCluster has the default timeouts, and nodes whose links can have a boxFault.
type faultyCluster struct {
	*cluster
	faults sync.Map // address to boxFault
}

func startFaulty(t *testing.T, ids ...string) *faultyCluster {
	c := &faultyCluster{cluster: newCluster(t, ids...)}
	c.limit = Limits{ScrubPause: -1}
	for _, id := range ids {
		c.startWith(id, func(o *Options) { o.Dial = c.faultyDialer(addrOf(id)) })
	}
	c.caughtUp(c.leader().Applied())
	time.Sleep(5 * time.Second) // every connection is open
	return c
}

func (c *faultyCluster) set(fault boxFault, nodes ...*testNode) {
	for _, n := range nodes {
		c.faults.Store(addrOf(n.id), fault)
	}
}

func (c *faultyCluster) has(addr string, fault boxFault) bool {
	found, _ := c.faults.Load(addr)
	return found == fault
}

func (c *faultyCluster) faultyDialer(from string) mux.Dialer {
	return func(ctx context.Context, to string) (net.Conn, error) {
		switch {
		case c.has(to, firewallRejects):
			return nil, &net.OpError{Op: "dial", Err: syscall.EHOSTUNREACH}
		case c.has(to, firewallDrops):
			<-ctx.Done()
			return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
		case c.has(to, slowHandshakes):
			<-ctx.Done()
			return nil, ctx.Err()
		}
		conn, err := c.net.dialer(from)(ctx, to)
		if err != nil {
			return nil, err
		}
		isNarrow := func() bool { return c.has(from, smallMTU) || c.has(to, smallMTU) }
		return &narrowConn{Conn: conn, isNarrow: isNarrow}, nil
	}
}

// narrowConn loses a large write while it is narrow, and everything behind that write.
type narrowConn struct {
	net.Conn
	isNarrow func() bool
	stuck    atomic.Bool
}

func (c *narrowConn) Write(b []byte) (int, error) {
	if len(b) > 1500 && c.isNarrow() {
		c.stuck.Store(true)
	}
	if c.stuck.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// keepsLeader fails if there is an election within 30 s.
func (c *faultyCluster) keepsLeader() {
	c.t.Helper()
	l := c.leader()
	before := l.Leadership()
	time.Sleep(30 * time.Second)
	if after := l.Leadership(); after != before {
		c.t.Fatalf("the leadership has changed from %+v to %+v", before, after)
	}
}

func (c *faultyCluster) successorOf(old *testNode) *testNode {
	c.t.Helper()
	c.eventually("another leader", func() bool { return c.leader() != old })
	return c.leader()
}

func forEachFault(t *testing.T, test func(t *testing.T, fault boxFault)) {
	t.Parallel()
	for _, fault := range []boxFault{firewallDrops, firewallRejects, smallMTU} {
		inVirtualTime(t, string(fault), func(t *testing.T) { test(t, fault) })
	}
}

func TestLeaderGivesWay(t *testing.T) {
	forEachFault(t, func(t *testing.T, fault boxFault) {
		c := startFaulty(t, "a", "b", "c")
		w, old := c.writer('w'), c.leader()
		c.set(fault, old)
		began := time.Now()
		c.successorOf(old)
		w.write(1, 0, 8, 'x', 8)
		if took := time.Since(began); took > 13*time.Second {
			t.Errorf("the cluster worked again after %v", took)
		}
		c.keepsLeader()

		c.faults.Clear()
		c.caughtUp(w.last)
		expect.NoError(t, c.leader().TransferLeadership(t.Context(), blockstore.NodeID(old.id)))
		c.eventually("the repaired node leads", func() bool { return c.leader() == old })
		c.keepsLeader()
	})
}

// Three of five voters are a majority, although the fourth does not reply.
func TestLeaderGivesWayAmongFive(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startFaulty(t, "a", "b", "c", "d", "e")
		old, other := c.leader(), c.follower()
		c.set(firewallDrops, old, other)
		if c.successorOf(old) == other {
			t.Error("the other faulty node leads")
		}
	})
}

func TestLeaderStaysIfNoOtherIsBetter(t *testing.T) {
	forEachFault(t, func(t *testing.T, fault boxFault) {
		c := startFaulty(t, "a", "b", "c")
		c.set(fault, c.follower())
		c.keepsLeader()
		c.set(fault, c.leader())
		c.keepsLeader()
		c.set(fault, c.running()...)
		c.keepsLeader()
		c.faults.Clear()
		c.keepsLeader()
	})
}

func TestLeaderOfOneOrTwoStays(t *testing.T) {
	for name, ids := range map[string][]string{"one": {"a"}, "two": {"a", "b"}} {
		inVirtualTime(t, name, func(t *testing.T) {
			c := startFaulty(t, ids...)
			c.set(firewallDrops, c.leader())
			c.keepsLeader()
			c.writer('w').write(1, 0, 8, 'x', 8)
		})
	}
}

func TestLeaderOutlastsABriefFault(t *testing.T) {
	forEachFault(t, func(t *testing.T, fault boxFault) {
		c := startFaulty(t, "a", "b", "c")
		c.set(fault, c.leader())
		time.AfterFunc(3*time.Second, c.faults.Clear)
		c.keepsLeader()
	})
}

// The disks of the leader, of its followers, and of all nodes need 12 s to spin up.
// Virtual time would stand still, because the log holds a mutex while it writes.
func TestLeaderOutlastsStalledDisks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newCluster(t, "a", "b", "c")
	c.limit = Limits{ScrubPause: -1}
	c.disks = map[string]*simdisk.Disk{}
	for id := range c.boot {
		c.disks[string(id)] = simdisk.New(simdisk.NewPower(nil))
	}
	c.startAll()
	w, l := c.writer('w'), c.leader()
	before := l.Leadership()
	followers := slices.DeleteFunc(c.running(), func(n *testNode) bool { return n == l })
	for i, stalled := range [][]*testNode{{l}, followers, c.running()} {
		c.caughtUp(l.Applied())
		began := time.Now()
		for _, n := range stalled {
			c.disks[n.id].Hang()
			time.AfterFunc(12*time.Second, c.disks[n.id].Resume)
		}
		res, err := l.Propose(t.Context(), w.command(uint64(i+1), fullRecord(1, uint64(i), 1, 'x', 1)))
		expect.NoError(t, err)
		w.must(res)
		if after := l.Leadership(); after != before || time.Since(began) < 12*time.Second {
			t.Fatalf("after %v the leadership is %+v, and was %+v", time.Since(began), after, before)
		}
	}
}

// Clients may delay the leader's handshakes, take its slots, or fill its queue so that the kernel drops SYNs.
func TestCrowdedLeaderStays(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startFaulty(t, "a", "b", "c")
		l := c.leader()
		c.set(slowHandshakes, l)
		c.keepsLeader()
		c.faults.Clear()

		var crowd sync.WaitGroup
		defer crowd.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range mux.UndecidedMax + 8 {
			crowd.Go(func() {
				for ctx.Err() == nil {
					if conn, err := c.net.dialer("client")(ctx, addrOf(l.id)); err == nil {
						_, _ = conn.Read(make([]byte, 1)) // until the node closes it
						conn.Close()
					}
					time.Sleep(50 * time.Millisecond)
				}
			})
		}
		c.keepsLeader()
		c.set(firewallDrops, l)
		c.keepsLeader()
	})
}

func TestFaultyFollowerIsNoSuccessor(t *testing.T) {
	forEachFault(t, func(t *testing.T, fault boxFault) {
		c := startFaulty(t, "a", "b", "c")
		old, faulty := c.leader(), c.follower()
		c.set(fault, faulty)
		err := old.TransferLeadership(t.Context(), blockstore.NodeID(faulty.id))
		expect.Error(t, err, errors.KindUnavailable, "; check ")
		expect.NoError(t, old.TransferLeadership(t.Context(), ""))
		if c.successorOf(old) == faulty {
			t.Fatal("the faulty node was chosen")
		}
	})
}

// The faulty node gets the small entries of each term, so its log is as good as any.
func TestFaultyFollowerLosesElections(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startFaulty(t, "a", "b", "c", "d", "e")
		faulty := c.follower()
		c.set(smallMTU, faulty)
		c.keepsLeader() // meanwhile the voters find the fault
		for range 12 {
			old := c.leader()
			c.net.isolate(addrOf(old.id), true)
			if c.successorOf(old) == faulty {
				t.Fatal("the faulty node has won")
			}
			c.net.isolate(addrOf(old.id), false)
			c.caughtUp(c.leader().Applied())
		}
	})
}

// Nobody can connect to the node that has given way, so only it can lead the two that remain.
func TestFaultyNodeLeadsIfNoOtherCan(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startFaulty(t, "a", "b", "c")
		old, lost := c.leader(), c.follower()
		c.set(firewallDrops, old)
		c.eventually("the leader gives way", func() bool { return !old.isRaftLeader() })
		c.net.isolate(addrOf(lost.id), true)
		c.net.isolate(addrOf(old.id), true) // closes the connections to it
		c.net.isolate(addrOf(old.id), false)
		time.Sleep(10 * time.Second)
		if slices.ContainsFunc(c.running(), (*testNode).isRaftLeader) {
			t.Error("the node has not stayed out of the election")
		}
		c.writer('w').write(1, 0, 8, 'x', 8)
		c.keepsLeader()
	})
}
