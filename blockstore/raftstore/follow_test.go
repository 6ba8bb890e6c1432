package raftstore

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/wal"
)

// steppedPeers has every listing of a copy pass a function first, which may answer in the source's place that it has nothing.
type steppedPeers struct {
	PeerFetcher
	step func(after *blockstore.ChunkID) (empty bool)
}

func (p steppedPeers) FetchChunks(ctx context.Context, addr string, after *blockstore.ChunkID, max int) ([]blockstore.ChunkInfo, uint64, error) {
	if p.step(after) {
		return nil, 0, nil
	}
	return p.PeerFetcher.FetchChunks(ctx, addr, after, max)
}

func stepped(step func(after *blockstore.ChunkID) (empty bool)) func(*Options) {
	return func(o *Options) { o.Peers = steppedPeers{o.Peers, step} }
}

// TestCopyFollowsTheLog: a copy that is much slower than the writers fetches each chunk once, and ends where they are; also if its node is started again
// on the way.
func TestCopyFollowsTheLog(t *testing.T) {
	t.Parallel()
	const vdisks, stepTakes = 16, 100 * time.Millisecond
	for name, restartAt := range map[string]int{"at one go": -1, "with a restart": 45} {
		inVirtualTime(t, name, func(t *testing.T) {
			c := newCluster(t, "a", "b", "c")
			c.limit.TrailingBytes, c.limit.HoldLogBytes = 1, 256<<10
			w, behind := c.leaveBehind(vdisks)
			slowly := stepped(func(*blockstore.ChunkID) bool { time.Sleep(stepTakes); return false })
			n := c.startWith(behind, slowly)
			c.eventually("it copies", func() bool { return n.CatchUp().Active })
			tags, rng := map[uint64]byte{}, rand.New(rand.NewPCG(1, 1))
			for i := 0; !n.applier.progress.settled(); i++ {
				if i == restartAt {
					c.stop(behind)
					n = c.startWith(behind, slowly)
				}
				vdisk := 100 + rng.Uint64N(vdisks)
				tags[vdisk] = byte(i)
				w.write(vdisk, 300, 4, byte(i), 0)
				time.Sleep(stepTakes / 10)
			}
			p := n.CatchUp()
			if end, _ := n.applier.dev.Meta(); w.last-end > (w.last-p.Manifest)/2 || p.ChunksPulled > vdisks+1 {
				t.Errorf("the copy ended at %d of %d: %+v", end, w.last, p)
			}
			sameStates(t, c, w.last)
			for vdisk, tag := range tags {
				n.check(t, w.last, vdisk, 300, 4, tag)
			}
		})
	}
}

// TestSourceEmptiedInACopy: a node that has taken the source's place, and has nothing, does not end a copy.
func TestSourceEmptiedInACopy(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes = 1
		w, behind := c.leaveBehind(8)
		var emptied atomic.Bool
		n := c.startWith(behind, stepped(func(after *blockstore.ChunkID) bool { return after != nil && !emptied.Swap(true) }))
		c.caughtUp(w.last)
		n.check(t, w.last, 107, 300, 4, 'A')
	})
}

// TestFloorOfWhatIsFollowed: an entry may bring back a part of a chunk that the source has dropped since. That is not read before the source's index is applied,
// whichever source ends the copy.
func TestFloorOfWhatIsFollowed(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		n := c.start("a")
		w := c.writer('x')
		w.write(7, 0, 1, 'A', 1)
		goal := &copyGoal{state: blockstore.NewState()}
		copier, end := new(sourceAt).opened(newCluster(t, "a"))
		defer end()
		err := copier.markCopying()
		p := &pull{node: copier.Node, goal: goal, floor: w.last, applied: w.last + 20}
		for i := uint64(1); i <= w.last && err == nil; i++ {
			var l raft.Log
			if err = n.stores.entries.GetLog(i, &l); err == nil {
				err = p.followEntry(&l, blockstore.ChunkID{VDisk: 7})
			}
		}
		if err != nil || copier.copying.mark.Floor != p.applied {
			t.Errorf("the floor is %d, the source at %d: %v", copier.copying.mark.Floor, p.applied, err)
		}
	})
}

// midEntry is a device whose chunks are read in the midst of entry 8, unless apply is kept out.
type midEntry struct {
	blockstore.Device
	a *applier
}

func (d midEntry) ReadChunk(blockstore.ChunkID) (c blockstore.ChunkData, _ []blockstore.BadBlock, _ error) {
	c.LastIndex = 8
	if d.a.exclusive.TryLock() {
		d.a.exclusive.Unlock()
		return c, nil, nil // trimmed, and not yet written
	}
	c.Data = make([]byte, wal.BlockSize)
	return c, nil, nil
}

func TestChunkHoldsAllOfItsLastEntry(t *testing.T) {
	a := new(applier)
	a.dev = midEntry{a: a}
	a.progress.init(7)
	if c, _, err := a.readChunk(blockstore.ChunkID{}); err != nil || c.Data == nil {
		t.Errorf("half of an entry is given for all of it: %v", err)
	}
}

func TestPauseAfter(t *testing.T) {
	const ms = time.Millisecond
	for what, c := range map[string]struct {
		took            time.Duration
		copied, written int64
		want            time.Duration
	}{
		"nobody writes":    {100 * ms, 64, 0, 0},
		"few write":        {100 * ms, 64, 2, 25 * ms},
		"many write":       {100 * ms, 64, 640, 200 * ms},
		"nothing differed": {100 * ms, 0, 64, 0},
		"the source hung":  {time.Minute, 64, 64, yieldMax},
	} {
		if got := pauseAfter(c.took, c.copied, c.written); got != c.want {
			t.Errorf("%s: %v, want %v", what, got, c.want)
		}
	}
}
