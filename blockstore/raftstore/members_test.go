package raftstore

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// tinyDevice is on a disk with room for ten blocks.
type tinyDevice struct{ blockstore.Device }

func (tinyDevice) Usage() (blockstore.DeviceUsage, error) {
	return blockstore.DeviceUsage{Free: 10 * wal.BlockSize}, nil
}

// TestSmallNodeIsNotAdded: with a member that cannot hold what is stored, the store would be full for everybody.
func TestSmallNodeIsNotAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		l := c.start("a")
		c.writer('x').write(7, 0, 20, 'A', 20)
		c.wrap = func(_ string, d blockstore.Device) blockstore.Device { return tinyDevice{d} }
		c.startWith("b", joining(l))
		checkRefusals(t, []refusal{{"adding it", l.AddNonvoter(c.ctx(time.Minute), "b", addrOf("b")), errors.KindNoSpace, "is its data disk mounted"}})
	})
}

// TestEmptiedMemberIsSilent: a node that waits to join, where a member was, does not answer for that member: it has no vote.
func TestEmptiedMemberIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, emptied, well := threeWithLimits(t)
		l := c.leader()
		c.stop(emptied.id)
		must(t, os.RemoveAll(c.dirOf(emptied.id)))
		emptied = c.startWith(emptied.id, joining(l))
		c.eventually("it waits to be added", func() bool { return emptied.raft.Load() != nil })
		checkRefusals(t, []refusal{{"removing the other follower", l.Remove(c.ctx(time.Minute), blockstore.NodeID(well.id)), errors.KindInvalid, "the cluster would stop"}})
	})
}

// TestMembersRefused: a new member that has gone away gets no vote, and its address is not given to another.
func TestMembersRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		l := c.leader()
		c.joins("b", l)
		c.stop("b")
		checkRefusals(t, []refusal{{"promoting it", l.Promote(c.ctx(time.Minute), "b"), errors.KindBusy, "does not answer"}})
		c.moved = map[string]string{"c": addrOf("b")}
		c.startWith("c", joining(l))
		checkRefusals(t, []refusal{{"adding another there", l.AddNonvoter(c.ctx(time.Minute), "c", addrOf("b")), errors.KindExist, "member b has the address"}})
		c.stop("c")
		c.moved["c"] = "B:1"
		c.startWith("c", joining(l))
		checkRefusals(t, []refusal{{"another spelling of it", l.AddNonvoter(c.ctx(time.Minute), "c", "B:1"), errors.KindExist, "member b has the address"}})
	})
}

// TestNothingToRecover lists the data directories from which no cluster is recovered.
func TestNothingToRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		only := c.leader()
		waiting, astray := c.startWith("b", joining(only)), c.startWith("c", joining(&testNode{id: "nobody"}))
		c.eventually("b waits to be added", func() bool { return waiting.raft.Load() != nil })
		open := func(n *testNode) error { return second(OpenSurvivor(c.dirOf(n.id), n.dev, c.logger())) }
		stopped := func(n *testNode) error {
			must(t, n.Close())
			return open(n)
		}
		checkRefusals(t, []refusal{
			{"a node that runs", open(only), errors.KindBusy, "in use"},
			{"one that never found its cluster", stopped(astray), errors.KindInvalid, "nothing to recover"},
			{"one that was never added", stopped(waiting), errors.KindInvalid, "is no member"},
			{"the only voter", stopped(only), errors.KindInvalid, "only voter"},
		})
	})
}

// interruptedPeers do something, once, before they tell what another has applied.
type interruptedPeers struct {
	replsync.Fetcher
	before chan func()
}

func (p interruptedPeers) AppliedIndex(ctx context.Context, addr string) (uint64, error) {
	applied, err := p.Fetcher.AppliedIndex(ctx, addr)
	select {
	case do := <-p.before:
		do()
	default:
	}
	return applied, err
}

// TestTransferWhileClosing: a transfer of leadership ends with its node. Raft puts one in two into a queue that nobody reads any more.
func TestTransferWhileClosing(t *testing.T) {
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			c, before := newCluster(t, "a", "b"), make(chan func(), 1)
			for id := range c.boot {
				c.startWith(string(id), func(o *Options) { o.Peers = interruptedPeers{o.Peers.(*memFetcher), before} })
			}
			l, done := c.leader(), make(chan error, 1)
			before <- func() { // without a transfer of its own
				synctest.Wait()
				_ = l.raft.Load().Shutdown().Error()
				c.stop(l.id)
			}
			go func() { done <- l.TransferLeadership(t.Context(), "") }()
			c.eventually("the transfer ends", func() bool { return len(done) > 0 })
			checkRefusals(t, []refusal{{"the transfer", <-done, errors.KindUnavailable, applier.ErrStopped.Error()}})
		})
	}
}

// TestTransfersToTheDead: a leader that has tried in vain to hand over still takes proposals.
// After two failed transfers to one follower, hashicorp/raft refuses all proposals. So a transfer starts only if the
// follower has just accepted entries.
func TestTransfersToTheDead(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.startAll()
		l, dead := c.leader(), c.follower()
		c.stop(dead.id)
		must(t, l.commitOwn())
		time.Sleep(time.Minute) // raft now pauses for seconds between its tries to reach that one
		for range 4 {
			if err := l.TransferLeadership(t.Context(), dead.opts.ID); !errors.Is(err, errors.KindUnavailable) {
				t.Fatal(err)
			}
			synctest.Wait()
			must(t, l.commitOwn())
		}
	})
}

// TestEmptiedMemberGetsNoVote: the node at a new member's address has another data directory by now. The cluster would wait for the old one's vote for ever.
func TestEmptiedMemberGetsNoVote(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		l := c.leader()
		c.joins("b", l)
		c.stop("b")
		must(t, os.RemoveAll(c.dirOf("b")))
		emptied := c.startWith("b", joining(l))
		c.eventually("it waits to be added", func() bool { return emptied.raft.Load() != nil })
		checkRefusals(t, []refusal{{"promoting it", l.Promote(t.Context(), "b"), errors.KindBusy, "add it anew"}})
		time.Sleep(time.Second) // a leader without a majority has stepped down by now
		must(t, l.Remove(t.Context(), "b"))
	})
}
