package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/tests/support/expect"
)

// searchThroughGap fails all dials for the length of a gap. It returns their number, and how long after the gap a
// waiting client has found the leader.
func searchThroughGap(t *testing.T, gap time.Duration, cause syscall.Errno) (dials int64, delay time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := three(t)
		defer f.close()
		back := time.Now().Add(gap)
		var failed atomic.Int64
		c, err := Dial([]string{"b:1"}, Options{Dialer: func(ctx context.Context, addr string) (net.Conn, error) {
			if time.Now().Before(back) {
				failed.Add(1)
				return nil, &net.OpError{Op: "dial", Net: "tcp", Err: cause}
			}
			return f.dial(ctx, addr)
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, _, err := c.Leader(t.Context()); err != nil {
			t.Fatal(err)
		}
		dials, delay = failed.Load(), time.Since(back)
	})
	return dials, delay
}

func TestFindsTheLeaderSoonAfterAGap(t *testing.T) {
	for gap := 12 * time.Second; gap < 14*time.Second; gap += 100 * time.Millisecond {
		if _, delay := searchThroughGap(t, gap, syscall.ENETUNREACH); delay > 3*backoffMax {
			t.Errorf("the leader is found %v after a gap of %v", delay, gap)
		}
	}
}

func TestPausesBetweenRefusedDials(t *testing.T) {
	if dials, _ := searchThroughGap(t, time.Minute, syscall.ECONNREFUSED); dials > 90 {
		t.Errorf("a node that refuses got %d dials in a minute", dials)
	}
}

func TestRestsWithoutANetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := three(t)
		defer f.close()
		back := time.Now().Add(10 * time.Minute)
		var dials atomic.Int64
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			if time.Now().Before(back) {
				dials.Add(1)
				return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ENETUNREACH}
			}
			return f.dial(ctx, addr)
		}
		c := expect.Value(Dial([]string{"a:1", "b:1", "c:1"}, Options{Dialer: dial}))
		defer c.Close()
		for _, n := range c.nodes {
			n.conn.Bulk().Connect()
		}
		questions := make(chan int, 1)
		time.AfterFunc(time.Until(back)-time.Millisecond, func() {
			if !c.IsCutOff() {
				t.Error("a node counts as reachable")
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			questions <- c.nodes["a:1"].fails
		})
		_, _, err := c.Leader(t.Context())
		expect.NoError(t, err)
		if asked := <-questions; dials.Load() > 5*600 || asked > 600 {
			t.Errorf("%d dials, and %d questions to each node, in 600 s", dials.Load(), asked)
		}
		if delay := time.Since(back); delay > 1500*time.Millisecond {
			t.Errorf("the leader is found %v after the gap", delay)
		}
		time.Sleep(backoffMin)
		for _, n := range c.nodes {
			_, err := Ask(t.Context(), n.conn.Bulk())
			expect.NoError(t, err)
		}
	})
}
