package cluster

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/net/link"
	"dfs/tests/support/expect"
)

func TestBacklogFollowsTheReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b backlog
		for _, delay := range []time.Duration{0, 2 * promptReply, 0} {
			ask := func() { time.Sleep(delay) }
			began := time.Now()
			time.Sleep(backlogAskEvery)
			if !b.exists(ask, began) {
				t.Error("a reply from before the call has counted")
			}
			time.Sleep(backlogAskEvery / 2)
			if got := b.exists(ask, began); got != (delay > 0) {
				t.Errorf("with replies after %v, a backlog exists: %v", delay, got)
			}
		}
	})
}

// A name may lead to another node by the time that the bulk connection opens.
func TestBulkConnectionToAStranger(t *testing.T) {
	t.Run("opened by a call", func(t *testing.T) { testBulkStranger(t, Options{}) })
	t.Run("opened early", func(t *testing.T) { testBulkStranger(t, Options{OpensEarly: true}) })
}

func testBulkStranger(t *testing.T, opt Options) {
	synctest.Test(t, func(t *testing.T) {
		f := newNet(t)
		defer f.close()
		f.add("a:1", Info{Node: "a", ClusterID: "X"})
		f.add("stranger:1", Info{Node: "a", ClusterID: "Y"})
		var dials atomic.Int32
		opt.Dialer = func(ctx context.Context, addr string) (net.Conn, error) {
			if dials.Add(1) > 1 {
				addr = "stranger:1"
			}
			return f.dial(ctx, addr)
		}
		c := expect.Value(Dial([]string{"a:1"}, opt))
		defer c.Close()
		expect.NoError(t, c.Refresh(t.Context()))
		synctest.Wait()
		expect.NoError(t, c.checkSame(t.Context(), c.nodes["a:1"], false))
		if err := c.checkSame(t.Context(), c.nodes["a:1"], true); !errors.Is(err, errors.KindUnavailable) {
			t.Errorf("the stranger's blocks would count: %v", err)
		}
	})
}

func TestEarlyConnectionsAreCheckedBeforeTheirFirstCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, nodes := three(t)
		defer f.close()
		for _, n := range nodes {
			n.delay = 20 * time.Millisecond
		}
		c := dialFake(t, f, Options{OpensEarly: true}, "a:1")
		defer c.Close()
		expect.NoError(t, c.Refresh(t.Context()))
		time.Sleep(nodes["a"].delay)
		synctest.Wait()
		start := time.Now()
		for _, n := range c.nodes {
			expect.NoError(t, c.checkSame(t.Context(), n, false))
			expect.NoError(t, c.checkSame(t.Context(), n, true))
		}
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the first calls would wait %v for their checks", waited)
		}
	})
}

// This test needs the race detector. gRPC's ResetConnectBackoff reads a map that a first connect writes.
func TestBothConnectionsOpenAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := three(t)
		defer f.close()
		for range 100 {
			c := expect.Value(NewConn("a:1", ConnOptions{Link: new(link.Link), Dialer: f.dial, IsBulk: isBulkCall}))
			var calls sync.WaitGroup
			for _, conn := range []*grpc.ClientConn{c.ClientConn, c.Bulk()} {
				calls.Go(func() {
					if _, err := Ask(t.Context(), conn); err != nil {
						t.Error(err)
					}
				})
			}
			calls.Wait()
			expect.NoError(t, c.Close())
		}
	})
}

func TestABulkDialRepeatsNoCheckOfTheControlConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, nodes := three(t)
		defer f.close()
		nodes["a"].delay = 20 * time.Millisecond
		c := dialFake(t, f, Options{}, "a:1")
		defer c.Close()
		expect.NoError(t, c.Refresh(t.Context()))
		n := c.nodes["a:1"]
		expect.NoError(t, c.checkSame(t.Context(), n, false))
		expect.Value(Ask(t.Context(), n.conn.Bulk()))
		start := time.Now()
		expect.NoError(t, c.checkSame(t.Context(), n, false))
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the next call would wait %v for a second check", waited)
		}
	})
}
