package raftstore

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// refusal is a call and what it must answer.
type refusal struct {
	what string
	err  error
	kind errors.Kind
	text string // part of it
}

func checkRefusals(t *testing.T, list []refusal) {
	t.Helper()
	for _, r := range list {
		if !errors.Is(r.err, r.kind) || !strings.Contains(r.err.Error(), r.text) {
			t.Errorf("%s: got %v, want %v with %q", r.what, r.err, r.kind, r.text)
		}
	}
}

func second[A any](_ A, err error) error        { return err }
func third[A, B any](_ A, _ B, err error) error { return err }

// TestOptionsRefused lists the options that cannot be.
func TestOptionsRefused(t *testing.T) {
	c := newCluster(t, "a")
	with := func(change func(o *Options)) error {
		_, err := c.open("a", change)
		return err
	}
	checkRefusals(t, []refusal{
		{"an id with a slash", with(func(o *Options) { o.ID = "a/b" }), errors.KindInvalid, "node id"},
		{"no directory", with(func(o *Options) { o.Dir = "" }), errors.KindInvalid, "no data directory"},
		{"no peers", with(func(o *Options) { o.Peers = nil }), errors.KindInvalid, "Peers"},
		{"no such log", with(func(o *Options) { o.LogKind = "tape" }), errors.KindInvalid, "tape"},
		{"in flight less than an entry", with(func(o *Options) { o.Limits.InFlightBytes = 4096 }), errors.KindInvalid, "InFlightBytes"},
		{"an address without a port", with(func(o *Options) { o.Advertise = "host" }), errors.KindInvalid, "host:port"},
		{"a founder with an odd id", with(func(o *Options) { o.Bootstrap = map[blockstore.NodeID]string{"": "x:1"} }), errors.KindInvalid, "bootstrap list"},
		{"a founder with an odd address", with(func(o *Options) { o.Bootstrap = map[blockstore.NodeID]string{"a": "a:1", "b": "b"} }), errors.KindInvalid, "host:port"},
		{"a list without this node", with(func(o *Options) { o.Bootstrap = map[blockstore.NodeID]string{"b": "b:1"} }), errors.KindInvalid, "must name this node"},
		{"no list and no member", with(func(o *Options) { o.Bootstrap = nil }), errors.KindInvalid, "belongs to no cluster"},
	})
}

// TestDataDirectoryRefused damages the data directory of a node that lives, one file at a time.
func TestDataDirectoryRefused(t *testing.T) {
	c := newCluster(t, "a")
	c.start("a")
	w := c.writer('x')
	w.write(1, 0, 1, 'a', 1)
	if _, err := c.open("a", nil); !errors.Is(err, errors.KindBusy) {
		t.Errorf("a directory in use: %v", err)
	}
	c.stop("a")
	raftDir := filepath.Join(c.dirOf("a"), "raft")
	replace := func(path string, do func() error) func() {
		kept := filepath.Join(c.dir, "kept")
		must(t, os.Rename(path, kept))
		must(t, do())
		return func() { must(t, os.RemoveAll(path)); must(t, os.Rename(kept, path)) }
	}
	file := func(path, content string) func() error {
		return func() error { return os.WriteFile(path, []byte(content), 0o600) }
	}
	nodeJSON, stable, log, snaps := filepath.Join(c.dirOf("a"), identity.File), filepath.Join(raftDir, raftlog.StableFile), filepath.Join(raftDir, "log"), filepath.Join(raftDir, "snapshots")
	nothing := func() error { return nil }
	for _, tc := range []struct {
		what, path string
		do         func() error
		kind       errors.Kind
		text       string
	}{
		{"identity is garbage", nodeJSON, file(nodeJSON, "{}"), errors.KindForeign, nodeJSON},
		{"identity is a directory", nodeJSON, func() error { return os.Mkdir(nodeJSON, 0o700) }, errors.KindIO, "identity"},
		{"no term and vote", stable, nothing, errors.KindCorrupt, "how it has voted"},
		{"term and vote are garbage", stable, file(stable, "x"), errors.KindCorrupt, "how it has voted"},
		{"no log", log, nothing, errors.KindCorrupt, "what it has promised"},
		{"snapshots are a file", snaps, file(snaps, "x"), errors.KindIO, "snapshots"},
	} {
		back := replace(tc.path, tc.do)
		_, err := c.open("a", nil)
		checkRefusals(t, []refusal{{tc.what, err, tc.kind, tc.text}})
		back()
	}
	n := c.start("a") // nothing was lost by all of that
	c.eventually("the block is there", func() bool { return n.Applied() >= w.last && n.applier.Progress.Settled() })
	n.check(t, w.last, 1, 0, 1, 'a')
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestCallsRefused: what a node that runs answers to what cannot be.
func TestCallsRefused(t *testing.T) { synctest.Test(t, testCallsRefused) }

func testCallsRefused(t *testing.T) {
	c := newCluster(t, "a")
	n := c.start("a")
	c.leader()
	w := c.writer('x')
	w.write(1, 0, 1, 'a', 1)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	ended, end := context.WithCancel(ctx)
	end()
	proposeForAWhile := func() error {
		soon, stop := context.WithTimeout(ctx, 200*time.Millisecond)
		defer stop()
		return second(n.Propose(soon, blockstore.Command{Kind: blockstore.CmdOpenWriter, Token: blockstore.Token{9}, Name: "n", TTLMilli: 1000}))
	}
	far := wal.Span{Block: 1<<64 - 1, Count: 2}
	_, held, err := n.HoldApply(ctx)
	must(t, err)
	checkRefusals(t, []refusal{
		{"a read beyond the end", third(n.ReadLocal(ctx, []wal.Span{far}, 0)), errors.KindInvalid, "cannot read"},
		{"a read of nothing", third(n.ReadLocal(ctx, nil, 0)), errors.KindInvalid, "1 to"},
		{"a read of too much", third(n.ReadLocal(ctx, []wal.Span{{Count: blockstore.ReadBlocksMax}, {Count: 1}}, 0)), errors.KindInvalid, "1 to"},
		{"presence beyond the end", third(n.PresenceLocal(ctx, far, 0)), errors.KindInvalid, "presence"},
		{"a read from the future", third(n.ReadLocal(ctx, []wal.Span{{Count: 1}}, 1<<40)), errors.KindNotReached, "not yet"},
		{"presence in the future", third(n.PresenceLocal(ctx, wal.Span{Count: 1}, 1<<40)), errors.KindNotReached, "not yet"},
		{"waiting for the future", n.WaitApplied(ended, 1<<40), errors.KindNotReached, "not yet"},
		{"a second hold", third(n.HoldApply(ctx)), errors.KindBusy, ""},
		{"a hold at 0", second(n.HoldAt(ctx, 0)), errors.KindInvalid, "index 0"},
		{"a proposal that is not waited for", proposeForAWhile(), errors.KindUnavailable, "unknown"},
		{"a proof that is not waited for", n.ProveLeadership(ended), errors.KindUnavailable, "in time"},
		{"a member that nobody knows", n.Promote(ctx, "z"), errors.KindNotExist, "no member z"},
		{"removing one that nobody knows", n.Remove(ctx, "z"), errors.KindNotExist, "no member z"},
		{"removing the last voter", n.Remove(ctx, "a"), errors.KindInvalid, "only voter"},
		{"leadership to nobody", n.TransferLeadership(ctx, "z"), errors.KindNotExist, "no member z"},
		{"leadership with nobody else", n.TransferLeadership(ctx, ""), errors.KindUnavailable, "not handed over"},
		{"adding at an odd address", n.AddNonvoter(ctx, "b", "b"), errors.KindInvalid, "host:port"},
		{"adding one that is not there", n.AddNonvoter(ctx, "b", "b:1"), errors.KindUnavailable, "cannot add node b"},
		{"adding a node by another's name", n.AddNonvoter(ctx, "b", "a:1"), errors.KindInvalid, "calls itself a"},
	})
	held()
	must(t, n.ProveLeadership(ctx)) // what was not waited for is done
}

// TestRemovalOfTheLastToAnswer: while one of three is down, the other follower cannot be removed by mistake: nothing could be committed
// afterwards. The one that is down can.
func TestRemovalOfTheLastToAnswer(t *testing.T) { synctest.Test(t, testRemovalOfTheLastToAnswer) }

func testRemovalOfTheLastToAnswer(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	for _, id := range []string{"a", "b", "c"} {
		c.start(id)
	}
	leader := c.leader()
	down := c.follower().id
	c.stop(down)
	up := c.follower().id
	checkRefusals(t, []refusal{{"the removal of " + up, leader.Remove(c.ctx(10*time.Second), blockstore.NodeID(up)), errors.KindInvalid, down + " did not answer"}})
	must(t, leader.Remove(c.ctx(10*time.Second), blockstore.NodeID(down)))
	must(t, leader.ProveLeadership(c.ctx(10*time.Second)))
	must(t, leader.Remove(c.ctx(10*time.Second), blockstore.NodeID(up)))
	must(t, leader.ProveLeadership(c.ctx(10*time.Second)))
}

// TestFoundersWithDifferentLists: a node that was started with a wrong list waits like the others, and starts with the right one.
func TestFoundersWithDifferentLists(t *testing.T) { synctest.Test(t, testFoundersWithDifferentLists) }

func testFoundersWithDifferentLists(t *testing.T) {
	c := newCluster(t, "a", "b", "c")
	a := c.start("a")
	wrong := c.startWith("c", func(o *Options) { o.Bootstrap = map[blockstore.NodeID]string{"a": addrOf("a"), "c": addrOf("c")} })
	b := c.start("b")
	time.Sleep(10 * time.Second)
	for _, n := range []*testNode{a, wrong, b} {
		if id := n.ClusterID(); id != "" {
			t.Errorf("node %s belongs to cluster %s, which the others have no part in", n.id, id)
		}
		select {
		case err := <-n.fatal:
			t.Errorf("node %s ended: %v", n.id, err)
		default:
		}
	}
	c.stop("c")
	c.start("c")
	c.leader()
}

// TestOtherClusterIsNotAdded: a node that lives in another cluster, and one that the list gives the wrong name.
func TestOtherClusterIsNotAdded(t *testing.T) { synctest.Test(t, testOtherClusterIsNotAdded) }

func testOtherClusterIsNotAdded(t *testing.T) {
	c := newCluster(t, "a")
	a := c.start("a")
	c.leader()
	c.boot = map[blockstore.NodeID]string{"b": addrOf("b")}
	b := c.start("b")
	c.eventually("b lives", func() bool { return b.Leadership().Self })
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	checkRefusals(t, []refusal{{"a node of another cluster", a.AddNonvoter(ctx, "b", addrOf("b")), errors.KindForeign, "belongs to cluster"}})
	c.boot = map[blockstore.NodeID]string{"c": addrOf("c"), "d": addrOf("a")}
	d := c.start("c")
	select {
	case err := <-d.fatal:
		checkRefusals(t, []refusal{{"a list with a wrong name", err, errors.KindForeign, "correct the list"}})
	case <-time.After(10 * time.Second):
		t.Error("a list that calls node a by another name is taken")
	}
}

// metaDevice has a checkpoint whose state machine cannot be read.
type metaDevice struct{ blockstore.Device }

func (metaDevice) Meta() (uint64, []byte) { return 7, []byte("x") }

// TestProposalBehindTheEnd: a proposal that waited for room while its node ended is answered. Raft, once ended, takes every second one and answers none.
func TestProposalBehindTheEnd(t *testing.T) {
	for i := range 8 {
		inVirtualTime(t, fmt.Sprint(i), func(t *testing.T) {
			c := newCluster(t, "a")
			c.start("a")
			n := c.leader()
			w := c.writer('x')
			if err := n.inFlight.Acquire(t.Context(), n.limits.InFlightBytes); err != nil {
				t.Fatal(err)
			}
			answer := make(chan error, 1)
			go func() {
				_, err := n.Propose(t.Context(), w.command(1, fullRecord(7, 0, 1, 'A', 1)))
				answer <- err
			}()
			synctest.Wait()
			c.stop("a")
			n.inFlight.Release(n.limits.InFlightBytes)
			if err := <-answer; !errors.Is(err, errors.KindUnavailable) {
				t.Errorf("the answer: %v", err)
			}
		})
	}
}

// TestUnderWayAtTheEnd: what raft has committed, but not handed over when its node ends, is answered.
func TestUnderWayAtTheEnd(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		taps := c.tapped()
		c.start("a")
		n, w := c.leader(), c.writer('x')
		w.write(7, 0, 1, 'A', 1)
		block := make(chan struct{})
		taps["a"].mu.Lock()
		taps["a"].block = block
		taps["a"].mu.Unlock()
		var asked sync.WaitGroup
		for i := range 10 {
			asked.Go(func() { _, _ = n.Propose(t.Context(), w.command(uint64(2+i), fullRecord(7, 0, 1, 'A', 0))) })
			synctest.Wait()
			asked.Go(func() { _ = n.commitOwn() })
			synctest.Wait()
		}
		asked.Go(func() { c.stop("a") })
		time.Sleep(time.Minute)
		close(block)
		asked.Wait()
	})
}
