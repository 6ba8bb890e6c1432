package raftstore

import (
	"slices"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/wal"
)

var rottenBlock = wal.Addr{VDisk: 7, Block: 1}

// rotEverywhere starts the nodes, and damages rottenBlock on each.
func rotEverywhere(t *testing.T, ids ...string) (*cluster, *writer) {
	c := newCluster(t, ids...)
	for _, id := range ids {
		c.start(id)
	}
	w := c.writer('x')
	w.write(7, 0, 4, 'A', 4)
	c.caughtUp(w.last)
	for _, id := range ids {
		c.checkpoint(c.node(id))
		c.rot(id, rottenBlock.Block, 'A')
	}
	return c, w
}

func (c *cluster) readRottenBlock(id string) {
	c.t.Helper()
	span := wal.Span{VDisk: rottenBlock.VDisk, Block: rottenBlock.Block, Count: 1}
	if _, _, err := c.node(id).ReadLocal(c.ctx(time.Minute), []wal.Span{span}, 0); !errors.Is(err, errors.KindCorrupt) {
		c.t.Fatalf("reading the rotten block: %v", err)
	}
}

func (c *cluster) wantLost(id, when string, want ...wal.Addr) {
	c.t.Helper()
	if got := c.node(id).Status().LostBlocks; !slices.Equal(got, want) {
		c.t.Errorf("%s, the lost blocks are %v, want %v", when, got, want)
	}
}

func TestLostBlockIsListedUntilItIsOverwritten(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, _ := rotEverywhere(t, "a")
		scrub := func() {
			if _, err := c.node("a").Scrub(c.ctx(time.Minute), nil); err != nil {
				t.Fatal(err)
			}
		}
		c.readRottenBlock("a")
		c.wantLost("a", "after a read", rottenBlock)
		c.stop("a")
		c.start("a")
		c.wantLost("a", "after a restart", rottenBlock)
		w := c.writer('y')
		scrub()
		c.wantLost("a", "after a scrub", rottenBlock)
		w.write(7, 1, 1, 'B', 0)
		scrub()
		c.wantLost("a", "after a write and a scrub")
	})
}

func TestBlockIsNotLostWhileAMemberIsAway(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, w := rotEverywhere(t, "a", "b", "c")
		c.stop("c")
		c.readRottenBlock("a")
		c.wantLost("a", "without c")
		c.start("c")
		c.caughtUp(w.last)
		c.readRottenBlock("a")
		c.wantLost("a", "with all members", rottenBlock)
	})
}
