package blockrpc

import (
	"testing"
	"time"
)

func TestReadLeavesASilentLeaderForALaterOne(t *testing.T) {
	withClient(t, 3, 1, func(t *testing.T, g *group, c *Client) {
		c.SetEpoch(g.lead(1, c.session))
		nearestFirst(t, g, c)
		index := g.nodes[1].Applied()
		g.nodes[0].set(func(r *fakeReplica) { r.lag = 2 })
		g.nodes[2].set(func(r *fakeReplica) { r.lag = 2 })
		g.nodes[1].set(func(r *fakeReplica) { r.hang = make(chan struct{}) })
		time.AfterFunc(time.Second, func() {
			g.nodes[2].set(func(r *fakeReplica) { r.lag = 0 })
			c.SetEpoch(g.lead(2, c.session))
			if _, _, err := c.cluster.Leader(t.Context()); err != nil {
				t.Error(err)
			}
		})
		if took := mustRead(t, c, index); took > 3*time.Second {
			t.Errorf("the read took %v", took)
		}
	})
}
