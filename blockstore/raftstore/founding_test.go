package raftstore

import (
	"log/slog"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore/internal/identity"
)

// runsOn fails the test if one of the nodes ends itself within half a minute.
func runsOn(t *testing.T, nodes ...*testNode) {
	t.Helper()
	time.Sleep(30 * time.Second)
	for _, n := range nodes {
		select {
		case err := <-n.fatal:
			t.Errorf("node %s ended: %v", n.id, err)
		default:
		}
	}
}

// TestStrangerEndsNoMember: a cluster is started anew whose dead member's address belongs to another one by now. The node that is there first meets
// nobody else for a while.
func TestStrangerEndsNoMember(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.startAll()
		w := c.writer('x')
		for id := range c.boot {
			c.stop(string(id))
		}
		list := maps.Clone(c.boot)
		c.moved = map[string]string{"s": addrOf("a")}
		c.boot = map[blockstore.NodeID]string{"s": addrOf("a")}
		c.start("s")
		c.leader()
		c.boot = list
		b := c.start("b")
		time.Sleep(time.Second)
		runsOn(t, b, c.start("c"))
		c.stop("s")
		w.write(7, 0, 1, 'A', 1)
	})
}

// TestRecoveredBesideOldNode: a node that was recovered runs while another of its old cluster still does, which its list names. The old one ends when it is started anew.
func TestRecoveredBesideOldNode(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.startAll()
		c.writer('x')
		for id := range c.boot {
			c.stop(string(id))
		}
		inc, err := Incarnation(c.dirOf("a"), "a")
		must(t, err)
		dev, err := device.Open(filepath.Join(c.dirOf("a"), "blocks"), device.Options{NodeID: "a", ClusterID: inc, Logger: slog.New(slog.DiscardHandler), NoDirect: true})
		must(t, err)
		s, err := OpenSurvivor(c.dirOf("a"), dev, slog.New(slog.DiscardHandler))
		must(t, err)
		_, err = s.Recover()
		must(t, err)
		s.Close()
		must(t, dev.Close())
		c.start("b")
		a := c.start("a")
		runsOn(t, a)
		if !a.Leadership().Self {
			t.Error("the recovered node does not lead")
		}
		c.stop("b")
		select {
		case <-c.start("b").fatal:
		case <-time.After(2 * identity.MembersWait):
			t.Error("a node of the old cluster runs on beside the new one")
		}
	})
}

// TestFounderDiesAtTheFirstStart: the first of three founders makes the cluster, with one other, and dies. The others begin without it.
func TestFounderDiesAtTheFirstStart(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		a, b := c.start("a"), c.start("b")
		late, err := c.open("c", nil) // it can be asked, and does not ask yet
		must(t, err)
		late.mux.SetCard(late.discovery.Card)
		go late.mux.Serve()
		c.eventually("two have made the cluster", func() bool { return a.ClusterID() != "" && b.ClusterID() != "" })
		c.stop("a")
		late.Close()
		late.mux.Close()
		late.dev.Close()
		c.start("c")
		c.writer('x').write(7, 0, 1, 'A', 1)
	})
}
