package raftstore

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore/leading"
	"dfs/tests/support/expect"
)

// markedCluster has the nodes a, b and c, of which some avoid leading.
type markedCluster struct {
	*faultyCluster
	marked []string
}

func startMarked(t *testing.T, marked ...string) *markedCluster {
	c := &markedCluster{faultyCluster: &faultyCluster{cluster: newCluster(t, "a", "b", "c")}, marked: marked}
	c.limit = Limits{ScrubPause: -1}
	for _, id := range []string{"a", "b", "c"} {
		c.boot(id)
	}
	c.caughtUp(c.leader().Applied())
	return c
}

func (c *markedCluster) boot(id string) {
	c.startWith(id, func(o *Options) {
		o.Dial = c.faultyDialer(addrOf(id))
		o.AvoidsLeading = slices.Contains(c.marked, id)
	})
}

func (c *markedCluster) awaitLeader(id string) {
	c.t.Helper()
	c.eventually(id+" leads", func() bool { return c.leader().id == id })
}

func TestMarkedNodeLeadsOnlyIfNoOtherCan(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startMarked(t, "b", "c")
		c.stop("a")
		c.writer('w').write(1, 0, 8, 'x', 8)
		c.keepsLeader() // the other voter is marked too
		c.boot("a")
		c.awaitLeader("a")
		c.keepsLeader()
	})
}

func TestStepDownSkipsMarkedNode(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startMarked(t, "c")
		for range 4 {
			old := c.leader()
			time.Sleep(2 * time.Second) // all have applied as much
			expect.NoError(t, old.TransferLeadership(t.Context(), ""))
			if c.successorOf(old).id == "c" {
				t.Fatal("the marked node was chosen")
			}
		}
	})
}

// The fault ends with the leadership, as one that only a leader's load shows.
func TestMarkedNodeWaitsForLeaderThatGaveWay(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startMarked(t, "b", "c")
		if l := c.leader(); l.id != "a" {
			expect.NoError(t, l.TransferLeadership(t.Context(), "a"))
		}
		c.awaitLeader("a")
		time.Sleep(5 * time.Second) // every connection is open
		c.set(firewallRejects, c.node("a"))
		c.successorOf(c.node("a"))
		c.faults.Clear()
		c.keepsLeader()
		time.Sleep(5 * time.Minute)
		c.awaitLeader("a")
	})
}

// Node a takes the log, but cannot ask for votes. So each transfer to it ends a term in vain.
func TestFailedTransfersBecomeRare(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startMarked(t, "b", "c")
		c.stop("a")
		var terms atomic.Int64
		for _, n := range c.running() {
			go leading.Run(t.Context(), n, func(context.Context, uint64) { terms.Add(1) })
		}
		c.startWith("a", func(o *Options) {
			o.Dial = func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
		})
		time.Sleep(4 * time.Minute)
		if failed := terms.Load() - 1; failed < 2 || failed > 4 {
			t.Errorf("%d transfers have failed; want two of each marked node that has led", failed)
		}
		c.writer('w').write(1, 0, 8, 'x', 8)
	})
}

func TestPausesBetweenTransfers(t *testing.T) {
	var last transfer
	now := time.Now()
	for _, minutes := range []time.Duration{1, 4, 16, 64, 256, 360, 360} {
		last = last.next(now)
		if last.pause != minutes*time.Minute {
			t.Fatalf("a pause of %v; want %d minutes", last.pause, minutes)
		}
		now = now.Add(last.pause)
	}
	if got := last.next(now.Add(24 * time.Hour)).pause; got != time.Minute {
		t.Errorf("a pause of %v after a quiet day", got)
	}
}
