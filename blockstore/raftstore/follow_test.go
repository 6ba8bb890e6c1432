package raftstore

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/internal/reuse"
	"dfs/blockstore/raftstore/internal/replsync"
)

// slowPeers take their time over each chunk.
type slowPeers struct {
	*memFetcher
	delay time.Duration
}

const chunkTakes = 100 * time.Millisecond

func (p slowPeers) fetchLayer(ctx context.Context, addr string, q LayerRequest) (PeerLayer, error) {
	time.Sleep(p.delay)
	return p.memFetcher.fetchLayer(ctx, addr, q)
}

func (p slowPeers) FetchLayers(ctx context.Context, addr string, q LayerRequest, have reuse.Digests) ([]reuse.Layer, error) {
	return serveLayers(ctx, p.fetchLayer, addr, q, have)
}

// TestCopyFollowsTheLog: a copy that is much slower than the writers fetches each chunk once, does not run after a file that grows, and ends where they are; also if its
// node is started again on the way.
func TestCopyFollowsTheLog(t *testing.T) {
	t.Parallel()
	const vdisks, growing = 16, 108
	for name, restartAt := range map[string]int{"at one go": -1, "with a restart": 45} {
		inVirtualTime(t, name, func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			c.limit.TrailingBytes, c.limit.HoldLogBytes = 1, 256<<10
			w, behind := c.leaveBehind(vdisks)
			slowly := func(o *Options) { o.Peers = slowPeers{o.Peers.(*memFetcher), chunkTakes} }
			n := c.startWith(behind, slowly)
			c.eventually("it copies", func() bool { return n.CatchUp().Active })
			tags, rng := map[uint64]byte{}, rand.New(rand.NewPCG(1, 1))
			most, end := uint64(vdisks+2), uint64(512)
			for i := 0; !n.applier.Progress.Settled() && i < 1000; i++ {
				if i == restartAt {
					c.stop(behind)
					n, most = c.startWith(behind, slowly), most+end/256
				}
				vdisk := 100 + rng.Uint64N(vdisks)
				tags[vdisk] = byte(i)
				w.write(vdisk, 300, 4, byte(i), 0)
				if i%5 == 4 {
					end += 256
					w.write(growing, end, 1, 'G', 1)
				}
				time.Sleep(chunkTakes / 10)
			}
			p := n.CatchUp()
			if at, _ := n.dev.Meta(); w.last-at > (w.last-p.Manifest)/2 || p.ChunksPulled > most {
				t.Errorf("the copy ended at %d of %d: %+v", at, w.last, p)
			}
			sameStates(t, c, w.last)
			for ; end > 512; end -= 256 {
				n.check(t, w.last, growing, end, 1, 'G')
			}
			for vdisk, tag := range tags {
				n.check(t, w.last, vdisk, 300, 4, tag)
			}
		})
	}
}

// emptiedPeers answer the first listing as a node that has nothing.
type emptiedPeers struct {
	replsync.Fetcher
	asked atomic.Bool
}

func (p *emptiedPeers) FetchStacks(ctx context.Context, addr string, after *blockstore.ChunkID, max int) ([]blockstore.ChunkInfo, uint64, error) {
	if !p.asked.Swap(true) {
		return nil, 0, nil
	}
	return p.Fetcher.FetchStacks(ctx, addr, after, max)
}

// TestSourceEmptiedInACopy: a node that has taken the source's place, and has nothing, does not end a copy.
func TestSourceEmptiedInACopy(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes = 1
		w, behind := c.leaveBehind(8)
		n := c.startWith(behind, func(o *Options) { o.Peers = &emptiedPeers{Fetcher: o.Peers.(*memFetcher)} })
		c.caughtUp(w.last)
		n.check(t, w.last, 107, 300, 4, 'A')
	})
}
