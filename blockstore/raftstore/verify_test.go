package raftstore

import (
	"bytes"
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// flipCluster has the default timeouts, one acknowledged write, and a hook where a node sends a payload.
type flipCluster struct {
	*cluster
	w      *writer
	old    *testNode // the first leader
	onSend atomic.Pointer[func(from, to string, payload []byte) []byte]

	namedMu sync.Mutex
	named   map[string]bool // "machine check"
}

type flipConn struct {
	net.Conn
	c        *flipCluster
	from, to string
}

func (f flipConn) Write(b []byte) (int, error) {
	if hook := f.c.onSend.Load(); hook != nil && blockstore.StartsCommand(b) {
		b = (*hook)(f.from, f.to, b)
	}
	return f.Conn.Write(b)
}

func startFlipping(t *testing.T, ids string) *flipCluster {
	c := &flipCluster{cluster: newCluster(t, strings.Split(ids, "")...), named: map[string]bool{}}
	c.limit = Limits{ScrubPause: -1}
	for id := range c.boot {
		c.run(string(id))
	}
	c.w = c.writer('x')
	c.w.write(1, 0, 2, 'a', 2)
	c.caughtUp(c.w.last)
	c.old = c.leader()
	return c
}

func (c *flipCluster) run(id string) {
	n := expect.Value(c.open(id, func(o *Options) {
		dial := o.Dial
		o.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := dial(ctx, to)
			if err != nil {
				return nil, err
			}
			return flipConn{Conn: conn, c: c, from: id, to: to[:1]}, nil
		}
		o.Failed = func(f selfcheck.Failure) {
			c.namedMu.Lock()
			defer c.namedMu.Unlock()
			if f.Machine == "" {
				f.Machine = id
			}
			c.named[f.Machine+" "+string(f.Check)] = true
		}
	}))
	c.launch(n)
}

func flip(data []byte) []byte {
	data[len(data)-100] ^= 1
	return data
}

// garble damages the payloads on some links, and leaves the sender's copy sound.
func (c *flipCluster) garble(onLink func(from, to string) bool) {
	hook := func(from, to string, payload []byte) []byte {
		if onLink(from, to) {
			return flip(bytes.Clone(payload))
		}
		return payload
	}
	c.onSend.Store(&hook)
}

// next returns the second write, whose entry will share its memory. It ends with a part of a block.
func (c *flipCluster) next() blockstore.Command {
	rec := fullRecord(2, 0, 2, 'b', 2)
	rec.Ranges = append(rec.Ranges, wal.Range{VDisk: 1, Data: fill(0, 'a')[:200]})
	cmd := c.w.command(2, rec)
	cmd.Room = append(make([]byte, blockstore.CommandOverheadMax), cmd.Record...)
	cmd.Record = cmd.Room[blockstore.CommandOverheadMax:]
	return cmd
}

// recovers sends the second write again, and checks every replica, also after a restart.
func (c *flipCluster) recovers(named ...string) (leader string) {
	c.t.Helper()
	began := time.Now()
	res := c.propose(c.next())
	c.w.must(res)
	if took := time.Since(began); took > 20*time.Second {
		c.t.Errorf("the next write took %v", took)
	}
	leader = c.leader().id
	c.onSend.Store(nil)
	check := func() {
		c.caughtUp(res.Index)
		for _, n := range c.running() {
			expect.NoError(c.t, n.applier.Failure())
			n.check(c.t, res.Index, 1, 0, 2, 'a')
			n.check(c.t, res.Index, 2, 0, 2, 'b')
		}
	}
	check()
	c.closeAll()
	for id := range c.boot {
		c.run(string(id))
	}
	check()
	c.closeAll()
	slices.Sort(named)
	if got := slices.Sorted(maps.Keys(c.named)); !slices.Equal(got, named) {
		c.t.Errorf("named %q, want %q", got, named)
	}
	return leader
}

func TestLeaderStoresNoDamagedProposal(t *testing.T) {
	for _, ids := range []string{"a", "ab", "abc"} {
		inVirtualTime(t, ids, func(t *testing.T) {
			c := startFlipping(t, ids)
			cmd := c.next()
			expect.NoError(t, cmd.Validate())
			flip(cmd.Record)
			_, err := c.old.Propose(c.ctx(time.Second), cmd)
			expect.Error(t, err, errors.KindUnavailable, "damaged")
			if c.recovers(c.old.id+" entry") == c.old.id && ids != "a" {
				t.Error("the leader has stayed")
			}
		})
	}
}

func TestLeaderWithADamagedCacheGivesWay(t *testing.T) {
	for _, ids := range []string{"ab", "abc"} {
		inVirtualTime(t, ids, func(t *testing.T) {
			c := startFlipping(t, ids)
			cmd := c.next()
			c.net.isolate(addrOf(c.old.id), true)
			c.old.ProposeAsync(t.Context(), cmd, func(blockstore.Result, error) {})
			synctest.Wait()
			flip(cmd.Record)
			c.net.isolate(addrOf(c.old.id), false)
			if c.recovers(c.old.id+" entry") == c.old.id && ids == "abc" {
				t.Error("the leader has stayed")
			}
		})
	}
}

// The damaged entry makes its log the longest, so that this node wins the first election.
func TestLeaderWithADamagedLogDoesNotWinAgain(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startFlipping(t, "abc")
		c.closeAll()
		n := expect.Value(c.open("a", nil))
		index, _, err := n.stores.LastEntry()
		expect.NoError(t, err)
		cmd, term := c.next(), expect.Value(n.stores.Term())+10
		expect.NoError(t, n.stores.Stable.SetUint64([]byte("CurrentTerm"), term))
		expect.NoError(t, n.stores.Log.StoreLog(&raft.Log{Index: index + 1, Term: term, Data: flip(cmd.Encode())}))
		c.launch(n)
		c.stop("a")
		c.run("a")
		c.run("b")
		time.Sleep(30 * time.Second)
		if r := c.node("a").raft.Load(); r.CurrentTerm() != term+1 || r.State() == raft.Leader {
			t.Errorf("it is %v after %d elections, and should have given way after one", r.State(), r.CurrentTerm()-term)
		}
		c.run("c")
		c.recovers("a entry")
	})
}

func TestLeaderStaysIfOneFollowerRefuses(t *testing.T) {
	for _, ids := range []string{"ab", "abc"} {
		inVirtualTime(t, ids, func(t *testing.T) {
			c := startFlipping(t, ids)
			bad, before := c.follower().id, c.old.Leadership()
			c.garble(func(_, to string) bool { return to == bad })
			if _, err := c.old.Propose(c.ctx(time.Second), c.next()); (err == nil) != (ids == "abc") {
				t.Errorf("the write: %v", err)
			}
			time.Sleep(20 * time.Second)
			if after := c.old.Leadership(); after != before {
				t.Errorf("the leadership has changed from %+v to %+v", before, after)
			}
			c.onSend.Store(nil)
			c.recovers(bad + " received")
		})
	}
}

func TestLeaderGivesWayIfAMajorityRefuses(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := startFlipping(t, "abc")
		c.garble(func(from, _ string) bool { return from == c.old.id })
		others := strings.ReplaceAll("abc", c.old.id, "")
		c.recovers(others[:1]+" received", others[1:]+" received")
	})
}

func TestEntryDamagedBeforeItIsAppliedIsReloaded(t *testing.T) {
	inVirtualTime(t, "follower", func(t *testing.T) {
		c := startFlipping(t, "ab")
		bad := c.follower()
		time.Sleep(time.Millisecond) // off the ticks of the leader's own entries, which would bring the commit index
		index := c.propose(c.next()).Index
		synctest.Wait() // the follower learns of the commit later
		var cached raft.Log
		expect.NoError(t, bad.stores.ReadEntry(index, &cached))
		flip(cached.Data)
		c.recovers(bad.id + " entry")
	})
	inVirtualTime(t, "leader", func(t *testing.T) {
		c := startFlipping(t, "ab")
		hook := func(_, _ string, payload []byte) []byte {
			c.onSend.Store(nil)
			synctest.Wait() // for the leader's own write
			defer flip(payload)
			return bytes.Clone(payload)
		}
		c.onSend.Store(&hook)
		c.recovers(c.old.id + " entry")
	})
}
