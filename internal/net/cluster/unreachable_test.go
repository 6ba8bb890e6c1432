package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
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
