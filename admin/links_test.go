package admin

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/internal/net/cluster"
	"dfs/internal/net/linkcheck"
	"dfs/tests/support/expect"
)

func TestPollsReuseTheLinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var probes atomic.Int32
		dial := func(context.Context, string) (net.Conn, error) {
			probes.Add(1)
			return nil, net.ErrClosed
		}
		nodes := expect.Value(cluster.Dial([]string{"far:1"}, cluster.Options{Dialer: dial}))
		c := &Client{cluster: nodes, dial: dial, links: new(linkcheck.Cache)}
		defer c.Close()
		poll := func(want int32, missing ...verdict.Node) {
			t.Helper()
			f := &verdict.Figures{Members: missing}
			c.startLinkSurvey(t.Context(), c.links.Get()).finish(t.Context(), f)
			if len(f.Links) != 1 || probes.Load() != want {
				t.Fatalf("%d probes, not %d, have found %v", probes.Load(), want, f.Links)
			}
		}
		for range 30 {
			poll(1)
			time.Sleep(time.Second)
		}
		poll(2)
		poll(3, verdict.Node{ID: "a"})
		poll(3, verdict.Node{ID: "a"})
	})
}
