package raftstore

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/version"
	"dfs/internal/net/mux"
	"dfs/tests/support/simdisk"
	"dfs/wal"
)

// begun runs a call until it waits, and returns what waits for its answer.
func begun(call func() error) func() error {
	answer := make(chan error, 1)
	go func() { answer <- call() }()
	synctest.Wait()
	return func() error { return <-answer }
}

// TestOddCards: a node whose card makes no sense, or that has a card and nothing else, is neither added nor joined.
func TestOddCards(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		l, odd := c.leader(), mux.New(c.net.listen(addrOf("odd")), c.logger())
		go odd.Serve()
		defer odd.Close()
		add := func(card string) error {
			odd.SetCard(func() []byte { return []byte(card) })
			return l.AddNonvoter(t.Context(), "odd", addrOf("odd"))
		}
		checkRefusals(t, []refusal{
			{"garbage", add("x"), errors.KindCorrupt, "cannot read"},
			{"no word of its disk", add(`{"node":"odd"}`), errors.KindUnavailable, "cannot add node odd"},
			{"an odd cluster", add(`{"node":"odd","cluster":"x","version":"` + version.Current() + `"}`), errors.KindForeign, "belongs to cluster x"},
			{"joining that", <-c.startWith("b", joining(&testNode{id: "odd"})).fatal, errors.KindCorrupt, "no cluster id"},
		})
		if got := l.Members(); len(got) != 1 {
			t.Errorf("the members: %+v", got)
		}
		c.stop("b")
		c.joins("b", l) // its directory is bound to nothing
	})
}

// TestFarBehindGetsNoVote: a member is promoted only once it has caught up.
func TestFarBehindGetsNoVote(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		l := c.leader()
		_, release, err := c.joins("b", l).HoldApply(t.Context())
		must(t, err)
		var last raft.Future
		for range promoteLag + 1 {
			last = l.raft.Load().Apply(nil, 0)
		}
		must(t, last.Error())
		checkRefusals(t, []refusal{{"promoting it", l.Promote(t.Context(), "b"), errors.KindBusy, "entries; promote it later"}})
		release()
		c.caughtUp(l.Applied())
		must(t, l.Promote(t.Context(), "b"))
	})
}

// TestRefusedDuringACopy: what needs a whole replica is refused while it copies, and works afterwards.
func TestRefusedDuringACopy(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes = 1
		w, behind := c.leaveBehind(1)
		n := c.startStalledCopy(behind)
		first := begun(func() error { return n.Checkpoint(c.ctx(time.Second)) })
		checkRefusals(t, []refusal{
			{"a second checkpoint", n.Checkpoint(c.ctx(time.Millisecond)), errors.KindUnavailable, "another checkpoint"},
			{"the first", first(), errors.KindUnavailable, "during a copy"},
			{"one that raft had been asked for", second(n.fsm().Snapshot()), errors.KindUnavailable, "copies"},
			{"a hold", third(n.HoldApply(c.ctx(time.Millisecond))), errors.KindNotReached, "catching up"},
			{"a scrub", second(n.Scrub(t.Context(), nil)), errors.KindNotReached, "copying"},
			{"a read that had begun", second(n.steady(t.Context(), nil, func() ([]blockstore.BadBlock, error) { return nil, nil })), errors.KindNotReached, "read elsewhere"},
		})
		c.mute.Store(false)
		w.write(7, 0, 1, 'B', 1)
		c.caughtUp(w.last)
		c.checkpoint(n)
		n.check(t, w.last, 100, 300, 4, 'A')
	})
}

// TestGivenUp: a hold that is given up holds nothing, and a read that is given up is not tried again.
func TestGivenUp(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		n, w := c.start("a"), c.writer('x')
		overtaken := func() ([]blockstore.BadBlock, error) { w.write(1, 0, 1, 'a', 1); return nil, nil }
		checkRefusals(t, []refusal{
			{"a read", second(n.steady(c.ctx(0), []wal.Span{{VDisk: 1, Count: 1}}, overtaken)), errors.KindTimeout, ""},
			{"a hold", second(n.HoldAt(c.ctx(time.Second), 1<<40)), errors.KindNotReached, "did not reach"},
		})
		if n.Held() {
			t.Error("apply is held")
		}
	})
}

// TestHoldMeetsAPromotion: the only voter waits to be held, and is the leader of another when it gets there.
func TestHoldMeetsAPromotion(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		l := c.leader()
		c.joins("b", l)
		c.caughtUp(l.Applied())
		at := l.Applied() + 5
		hold := begun(func() error { return second(l.HoldAt(t.Context(), at)) })
		must(t, l.Promote(t.Context(), "b"))
		for l.Applied() < at {
			must(t, l.commitOwn())
		}
		checkRefusals(t, []refusal{{"the hold", hold(), errors.KindBusy, "ask a follower"}})
		if l.Held() {
			t.Error("apply is held")
		}
	})
}

// TestOwnDiskFails: a replica that cannot list its chunks for a copy, or note its first promise, ends itself and has stored nothing.
func TestOwnDiskFails(t *testing.T) {
	for what, do := range map[string]func(n *testNode) error{
		errOdd.Error(): func(n *testNode) error { n.dev.(*oddDevice).odd.Store(true); return copyAt(n, 5) },
		"input/output": func(n *testNode) error {
			n.opts.Power = &dull{}
			return n.stores.Log.StoreLog(&raft.Log{Index: 1, Term: 1})
		},
		"manifest": func(n *testNode) error { return n.fsm().Restore(io.NopCloser(iotest.ErrReader(errOdd))) },
	} {
		inVirtualTime(t, what, func(t *testing.T) {
			c := newCluster(t, "a")
			c.wrap = func(_ string, d blockstore.Device) blockstore.Device { return &oddDevice{Device: d} }
			n, end := (&sourceAt{applied: 5}).opened(c)
			answer := begun(func() error { return do(n) })
			checkRefusals(t, []refusal{{"its end", <-n.fatal, errors.KindIO, what}})
			if n.Applied() != 0 || n.firstIndex() != 0 {
				t.Errorf("it has applied %d, and its log begins with %d", n.Applied(), n.firstIndex())
			}
			if end(); answer() == nil {
				t.Error("the call succeeds")
			}
		})
	}
}

// TestClosedAndGone: what a node answers that is closed, and whose directory is gone.
func TestClosedAndGone(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		n := c.start("a")
		must(t, n.Close())
		must(t, os.RemoveAll(c.dirOf("a")))
		checkRefusals(t, []refusal{
			{"a snapshot", n.fsm().Restore(nil), errors.KindUnavailable, "stopped"},
			{"its file system", second(hostFileSystem(c.dirOf("a"))), errors.KindIO, c.dirOf("a")},
		})
	})
}

// TestRaftIsBusy: a proposal that raft did not take is known not to have happened.
func TestRaftIsBusy(t *testing.T) {
	checkRefusals(t, []refusal{{"a proposal", new(proposer).proposeError(raft.ErrEnqueueTimeout), errors.KindUnavailable, "nothing was proposed"}})
}

// TestHoldLiftedOnTheWay: the wait for a hold's index ends with the hold.
func TestHoldLiftedOnTheWay(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		checkRefusals(t, []refusal{{"the hold", second(c.leader().HoldAt(c.ctx(2*c.limit.HoldMax), 1<<40)), errors.KindNotReached, "was lifted"}})
	})
}

// TestNoPlaceForAManifest: the checkpoint fails, and the next is made when there is a place again. One that waits for its turn ends with the node.
func TestNoPlaceForAManifest(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		n := c.startWith("a", func(o *Options) { o.Power = simdisk.New(newPower(1)) })
		c.writer('x').write(1, 0, 1, 'a', 1)
		snaps := filepath.Join(c.dirOf("a"), "raft", "snapshots")
		must(t, os.Remove(snaps))
		must(t, os.WriteFile(snaps, nil, 0o600))
		checkRefusals(t, []refusal{{"a checkpoint", n.Checkpoint(t.Context()), errors.KindUnavailable, snaps}})
		must(t, os.Remove(snaps))
		c.checkpoint(n)
		synctest.Wait() // checkpointLoop has had its first turn
		n.checkpointer.turn <- struct{}{}
		waiting := begun(func() error { return n.Checkpoint(t.Context()) })
		c.stop("a")
		checkRefusals(t, []refusal{{"one that waits", waiting(), errors.KindUnavailable, "stopped"}})
	})
}
