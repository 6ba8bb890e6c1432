package snapshots

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/leading"
	"dfs/fileserver/backlog"
	"dfs/internal/base/errors"
	"dfs/internal/wire/snapshotpb"
	"dfs/node/poolleader/collector"
	"dfs/tests/support/golden"
)

// fakeCluster is two nodes on one state machine. Virtual time begins on Saturday, 2000-01-01, at midnight UTC.
type fakeCluster struct {
	t     *testing.T
	nodes [2]*fakeNode

	mu         sync.Mutex
	state      *blockstore.State
	leader     *fakeNode
	barrierErr error
	backlog    backlog.Status
	pooled     map[[2]blockstore.View]uint64
	revived    []collector.BrokenRun
	flushed    bool                   // a barrier has passed since the last snapshot
	dieAfter   blockstore.CommandKind // the leader applies the next such command, and loses the lead before it replies
}

type fakeNode struct {
	c       *fakeCluster
	changes chan blockstore.Leadership
	service service
}

func simulate(t *testing.T, features blockstore.Features, script func(c *fakeCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{t: t, state: blockstore.NewState()}
		res, _ := c.state.Apply(1, blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(features)})
		c.must(res.Err)
		for i := range c.nodes {
			n := &fakeNode{c: c, changes: make(chan blockstore.Leadership, 16)}
			n.service.m = NewManager(n, c, n.barrier, slog.New(slog.DiscardHandler))
			c.nodes[i] = n
			go leading.Run(t.Context(), n, func(ctx context.Context, _ uint64) { n.service.m.RunSchedule(ctx) })
		}
		c.elect(c.nodes[0])
		script(c)
	})
}

const allFeatures = blockstore.FeatureCatalog | blockstore.FeatureSnapshots

func (c *fakeCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *fakeCluster) set(change func()) {
	c.mu.Lock()
	change()
	c.mu.Unlock()
	synctest.Wait()
}

// elect makes n the leader, or nobody if n is nil.
func (c *fakeCluster) elect(n *fakeNode) {
	c.set(func() {
		c.leader = n
		for _, other := range c.nodes {
			other.changes <- blockstore.Leadership{Self: other == n}
		}
	})
}

func (c *fakeCluster) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (c *fakeCluster) schedule(hours, days, weeks int64) {
	c.t.Helper()
	_, err := c.leader.service.SetSchedule(c.t.Context(), &snapshotpb.Schedule{Hourly: hours, Daily: days, Weekly: weeks})
	c.must(err)
	synctest.Wait()
}

func (c *fakeCluster) create(name string) (*snapshotpb.Snapshot, error) {
	return c.leader.service.Create(c.t.Context(), &snapshotpb.CreateRequest{Name: name})
}

func (c *fakeCluster) remove(name string, index uint64) {
	c.t.Helper()
	_, err := c.leader.service.Remove(c.t.Context(), &snapshotpb.RemoveRequest{Name: name, Index: index})
	c.must(err)
	synctest.Wait()
}

func (c *fakeCluster) list() []*snapshotpb.Snapshot {
	c.t.Helper()
	reply, err := c.leader.service.List(c.t.Context(), nil)
	c.must(err)
	return reply.GetSnapshots()
}

func (c *fakeCluster) wantNames(want ...string) {
	c.t.Helper()
	var got []string
	for _, s := range c.list() {
		got = append(got, s.GetName())
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("at %v the snapshots are %q, want %q", time.Now().UTC(), got, want)
	}
}

func (c *fakeCluster) failure() *snapshotpb.Failure {
	c.t.Helper()
	reply, err := c.leader.service.Overview(c.t.Context(), nil)
	c.must(err)
	return reply.GetFailure()
}

func (n *fakeNode) Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error) {
	if err := n.ProveLeadership(ctx); err != nil {
		return blockstore.Result{}, err
	}
	c := n.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if cmd.Kind == blockstore.CmdCreateSnapshot {
		if !c.flushed {
			c.t.Errorf("snapshot %s was proposed without a barrier", cmd.Name)
		}
		c.flushed = false
	}
	res, _ := c.state.Apply(c.state.Applied()+1, cmd)
	if cmd.Kind == c.dieAfter {
		c.leader, c.dieAfter = nil, 0
		return blockstore.Result{}, errors.Of(errors.KindUnavailable)
	}
	return res, nil
}

func (n *fakeNode) barrier(context.Context) error {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.c.flushed = n.c.barrierErr == nil
	return n.c.barrierErr
}

func (n *fakeNode) ProveLeadership(context.Context) error {
	if !n.Leadership().Self {
		return errors.Of(errors.KindNotLeader)
	}
	return nil
}

func (n *fakeNode) Leadership() blockstore.Leadership {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return blockstore.Leadership{Self: n.c.leader == n}
}

func (n *fakeNode) WatchLeadership(context.Context) <-chan blockstore.Leadership { return n.changes }

func (n *fakeNode) View(f func(*blockstore.State, uint64)) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	f(n.c.state, n.c.state.Applied())
}

func (n *fakeNode) SnapshotUsage() blockstore.SnapshotUsage { return blockstore.SnapshotUsage{} }

func (c *fakeCluster) HeldRuns() map[[2]blockstore.View]uint64 { return c.pooled }

func (c *fakeCluster) BrokenRuns() []collector.BrokenRun { return c.revived }

func (c *fakeCluster) Backlog() backlog.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.backlog
}

func TestRetention(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		_, err := c.create("hourly-by-hand")
		c.must(err)
		c.sleep(90 * time.Second)
		c.schedule(3, 2, 2)
		c.wantNames("hourly-by-hand", "auto-hourly-2000-01-01T00", "auto-daily-2000-01-01", "auto-weekly-1999-W52")
		c.sleep(9*day + 2*time.Hour - 90*time.Second)
		c.wantNames("hourly-by-hand", "auto-weekly-2000-W01", "auto-daily-2000-01-09", "auto-hourly-2000-01-10T00",
			"auto-daily-2000-01-10", "auto-weekly-2000-W02", "auto-hourly-2000-01-10T01", "auto-hourly-2000-01-10T02")

		c.schedule(1, 0, 1) // 0 stops a series and keeps its snapshots
		c.sleep(day)
		c.wantNames("hourly-by-hand", "auto-daily-2000-01-09", "auto-daily-2000-01-10", "auto-weekly-2000-W02",
			"auto-hourly-2000-01-11T02")
	})
}

func TestIdleScheduleWritesNothing(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		c.schedule(0, 2, 0)
		applied := c.state.Applied()
		c.sleep(day - time.Second)
		if now := c.state.Applied(); now != applied {
			t.Errorf("%d log entries without a snapshot", now-applied)
		}
		c.sleep(time.Minute)
		c.wantNames("auto-daily-2000-01-01", "auto-daily-2000-01-02")
	})
}

func TestNextLeaderContinues(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		c.schedule(2, 0, 0)
		c.set(func() { c.dieAfter = blockstore.CmdCreateSnapshot })
		c.sleep(time.Hour + time.Minute)
		c.elect(c.nodes[1])
		c.wantNames("auto-hourly-2000-01-01T00", "auto-hourly-2000-01-01T01")

		c.elect(nil)
		c.sleep(10 * time.Hour)                                          // an outage costs no snapshot beyond the one that is replaced
		c.set(func() { c.barrierErr = errors.Of(errors.KindNotLeader) }) // the lock service begins a little later
		c.elect(c.nodes[0])
		if f := c.failure(); f != nil {
			t.Errorf("a change of leader counts as a failure: %v", f)
		}
		c.set(func() { c.barrierErr = nil })
		c.sleep(leaderRetry)
		c.wantNames("auto-hourly-2000-01-01T01", "auto-hourly-2000-01-01T11")
	})
}

func TestRemovedSnapshotDoesNotComeBack(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		c.schedule(2, 0, 0)
		s := c.list()[0]
		c.remove(s.GetName(), s.GetIndex())
		c.elect(c.nodes[1])
		c.sleep(time.Hour)
		c.wantNames("auto-hourly-2000-01-01T01")
	})
}

func TestFailureIsKeptUntilARunSucceeds(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		c.schedule(1, 0, 0)
		firstFailure := time.Now().Add(time.Hour)
		c.set(func() { c.barrierErr = errors.New(errors.KindTimeout, "desk has not flushed") })
		c.sleep(3 * time.Hour)
		c.elect(c.nodes[1])
		if f := c.failure(); !strings.Contains(f.GetError(), "desk") || f.GetSinceUnixNanos() != firstFailure.UnixNano() {
			t.Errorf("the failure is %v", f)
		}
		c.wantNames("auto-hourly-2000-01-01T00")
		entry, _ := c.state.CatalogGet(historyKind.Prefix)
		golden.Check(t, "history-v1.hex", entry.Value)
		entry, _ = c.state.CatalogGet(scheduleKind.Prefix)
		golden.Check(t, "schedule-v1.hex", entry.Value)

		c.set(func() { c.barrierErr = nil })
		c.sleep(runEvery)
		c.wantNames("auto-hourly-2000-01-01T03")
		if f := c.failure(); f != nil {
			t.Errorf("after a success the failure is %v", f)
		}
	})
}

func TestFullTableFailsTheSchedule(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		for i := range blockstore.SnapshotsMax {
			_, err := c.create(fmt.Sprint(i))
			c.must(err)
		}
		c.schedule(1, 0, 0)
		if f := c.failure(); !strings.Contains(f.GetError(), "dfs snapshot rm") {
			t.Errorf("the failure is %v", f)
		}
		c.schedule(0, 0, 0)
		if f := c.failure(); f != nil || len(c.list()) != blockstore.SnapshotsMax {
			t.Errorf("without a schedule: failure %v, %d snapshots", f, len(c.list()))
		}
	})
}

func TestBadRequests(t *testing.T) {
	simulate(t, allFeatures, func(c *fakeCluster) {
		old, err := c.create("taken")
		c.must(err)
		c.remove("taken", old.GetIndex())
		_, err = c.create("taken")
		c.must(err)
		c.remove("taken", old.GetIndex()) // a late retry
		c.set(func() { c.barrierErr = errors.Of(errors.KindTimeout) })
		for name, kind := range map[string]errors.Kind{
			"taken": errors.KindExist, "a/b": errors.KindInvalid, "": errors.KindInvalid, "auto-daily-x": errors.KindInvalid,
			"hung": errors.KindTimeout,
		} {
			if _, err := c.create(name); !errors.Is(err, kind) {
				t.Errorf("creating %q: %v", name, err)
			}
		}
		for _, s := range []*snapshotpb.Schedule{{Hourly: -1}, {Daily: keepMax, Weekly: 1}, {Hourly: 1 << 62, Daily: 1 << 62}} {
			if _, err := c.leader.service.SetSchedule(t.Context(), s); !errors.Is(err, errors.KindInvalid) {
				t.Errorf("schedule %v: %v", s, err)
			}
		}
		c.wantNames("taken")
	})
}

func TestInactiveFeature(t *testing.T) {
	simulate(t, blockstore.FeatureCatalog, func(c *fakeCluster) {
		s := c.leader.service
		_, created := c.create("a")
		_, removed := s.Remove(t.Context(), nil)
		_, listed := s.List(t.Context(), nil)
		_, scheduled := s.SetSchedule(t.Context(), nil)
		_, viewed := s.Overview(t.Context(), nil)
		for i, err := range []error{created, removed, listed, scheduled, viewed} {
			if !errors.Is(err, errors.KindNotSupported) || !strings.Contains(err.Error(), "dfs upgrade status") {
				t.Errorf("call %d: %v", i, err)
			}
		}
		if applied := c.state.Applied(); applied != 1 {
			t.Errorf("%d commands were proposed", applied-1)
		}
	})
}
