package raftstore

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/internal/base/errors"
)

// editCard changes what the node replies to a probe.
func (n *testNode) editCard(t *testing.T, edit func(*identity.Card)) {
	n.mux.SetCard(func() []byte {
		var card identity.Card
		if err := json.Unmarshal(n.discovery.Card(), &card); err != nil {
			t.Error(err)
		}
		edit(&card)
		b, err := json.Marshal(card)
		if err != nil {
			t.Error(err)
		}
		return b
	})
}

func withoutFeatures(c *identity.Card) { c.Features = 0 }

func (n *testNode) activeFeatures() blockstore.Features { return n.Status().ActiveFeatures }

func TestActivationNeedsEveryMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		l := c.leader()
		activate := func() error { return l.ActivateFeatures(c.ctx(time.Minute), blockstore.FeatureCatalog, 0) }
		c.joins("b", l).editCard(t, withoutFeatures)
		checkRefusals(t, []refusal{{"an old non-voter", activate(), errors.KindBusy, "node b"}})
		c.stop("b")
		checkRefusals(t, []refusal{{"a silent non-voter", activate(), errors.KindBusy, "node b"}})
		c.startWith("b", joining(l))
		must(t, activate())
		if got := l.activeFeatures(); got != blockstore.FeatureCatalog {
			t.Errorf("active features: %v", got)
		}
	})
}

func TestOldNodeIsNotAddedDuringActivation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		l := c.leader()
		c.joins("b", l).editCard(t, func(*identity.Card) { time.Sleep(time.Second) }) // keeps the activation's check open
		c.startWith("c", joining(l)).editCard(t, withoutFeatures)
		ctx, activated := c.ctx(time.Minute), make(chan error)
		go func() { activated <- l.ActivateFeatures(ctx, blockstore.FeatureCatalog, 0) }()
		synctest.Wait()
		added := l.AddNonvoter(ctx, "c", addrOf("c"))
		must(t, <-activated)
		checkRefusals(t, []refusal{{"adding it", added, errors.KindTooNew, "lacks features"}})
	})
}

func TestTheFirstLeaderHasTheFoundingFeatures(t *testing.T) {
	inVirtualTime(t, "after a restart, and without one founder", func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		for _, id := range []string{"a", "b", "c"} {
			c.startWith(id, func(o *Options) { o.FoundingFeatures = blockstore.SupportedFeatures })
		}
		c.eventually("a and b have founded", func() bool { return c.node("a").ClusterID() != "" && c.node("b").ClusterID() != "" })
		for _, id := range []string{"a", "b", "c"} {
			c.stop(id)
		}
		c.start("a")
		c.start("b")
		if got := c.leader().activeFeatures(); got != blockstore.SupportedFeatures {
			t.Errorf("the leader starts with %v", got)
		}
	})
}

func TestANodeOfADistantReleaseIsNotAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.start("a")
		l := c.leader()
		c.startWith("b", joining(l)).editCard(t, func(card *identity.Card) { card.Version = "9524aa8" })
		added := l.AddNonvoter(c.ctx(time.Minute), "b", addrOf("b"))
		checkRefusals(t, []refusal{{"adding it", added, errors.KindTooNew, "node b runs dfs 9524aa8"}})
	})
}
