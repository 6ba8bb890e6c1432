package raftstore

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// rot changes bytes of fill(block, tag) in the file of a node's small chunks.
func (c *cluster) rot(id string, block uint64, tag byte) {
	c.t.Helper()
	file, err := os.OpenFile(filepath.Join(c.dirOf(id), "blocks", "small.0000.data"), os.O_RDWR, 0)
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()
	data := make([]byte, 4<<20)
	if _, err := file.ReadAt(data, 0); err != nil {
		c.t.Fatal(err)
	}
	at := bytes.Index(data, fill(block, tag))
	if _, err := file.WriteAt([]byte("rotten"), int64(at)); at < 0 || err != nil {
		c.t.Fatal(at, err)
	}
}

// part changes a part of a block.
func (w *writer) part(vdisk, block uint64, text string) {
	w.c.t.Helper()
	w.seq++
	res := w.c.propose(w.command(w.seq, &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: vdisk, Block: block}, Off: 100, Data: []byte(text)}}}))
	w.must(res)
	w.last = res.Index
}

// busyPeers calls between before a block that was fetched is handed over.
type busyPeers struct {
	*memFetcher
	between chan func() // holds one
}

func (p *busyPeers) FetchVersion(ctx context.Context, addr string, q VersionRequest) (PeerBlock, error) {
	b, err := p.memFetcher.FetchVersion(ctx, addr, q)
	if q.Suspect {
		return b, err
	}
	between := <-p.between
	between()
	p.between <- between
	return b, err
}

// busyDevice takes no repair, as if the block's chunk changed each time.
type busyDevice struct{ blockstore.Device }

func (busyDevice) Repair(blockstore.BadBlock, []byte, bool) (bool, error) { return false, nil }

// TestRepairCalledOff: a repair that nobody waits for any more is not counted as one for which no replica had a good copy.
func TestRepairCalledOff(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.startAll()
		w := c.writer('x')
		w.write(7, 0, 1, 'A', 1)
		c.caughtUp(w.last)
		n := c.follower()
		c.checkpoint(n)
		c.rot(n.id, 0, 'A')
		c.mute.Store(true)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		err := n.replica.Repairer.RepairAll(ctx, []blockstore.BadBlock{{Addr: wal.Addr{VDisk: 7}, LastIndex: w.last}})
		if failed := n.Status().Repairs.Failed; err != context.Canceled || failed != 0 {
			t.Errorf("%d failed repairs: %v", failed, err)
		}
	})
}

// TestScrubOfABusyChunk: a rotten block is repaired although its neighbours are written all the time.
func TestScrubOfABusyChunk(t *testing.T) {
	virtually(t, func(t *testing.T) { testScrubOfABusyChunk(t, false) })
}

// TestScrubOfATooBusyChunk: a block that no repair came in time for is not told as repaired.
func TestScrubOfATooBusyChunk(t *testing.T) {
	virtually(t, func(t *testing.T) { testScrubOfABusyChunk(t, true) })
}

func testScrubOfABusyChunk(t *testing.T, never bool) {
	c := newCluster(t, "a", "b", "c")
	if never {
		c.wrap = func(_ string, d blockstore.Device) blockstore.Device { return busyDevice{d} }
	}
	peers := map[string]*busyPeers{}
	for id := range c.boot {
		peers[string(id)] = &busyPeers{&memFetcher{c: c, from: c.at(string(id))}, make(chan func(), 1)}
		c.startWith(string(id), func(o *Options) { o.Peers = peers[string(id)] })
	}
	w := c.writer('x')
	w.write(7, 0, 4, 'A', 4)
	c.caughtUp(w.last)
	f := c.follower()
	c.checkpoint(f)
	c.rot(f.id, 1, 'A')
	peers[f.id].between <- func() {
		w.write(7, 2, 1, 'B', 0)
		c.caughtUp(w.last)
	}
	sum, err := f.Scrub(c.ctx(time.Minute), nil)
	<-peers[f.id].between // the last write is over
	want := ScrubProgress{Bad: 1, Repaired: 1}
	if never {
		want = ScrubProgress{Bad: 1, Failed: 1}
	}
	if sum.Bad != want.Bad || sum.Repaired != want.Repaired || sum.Failed != want.Failed || err != nil {
		t.Fatalf("the scrub tells %+v, %v", sum, err)
	}
	if never {
		return
	}
	peers[f.id].between <- func() {}
	if again, err := f.Scrub(c.ctx(time.Minute), nil); again.Bad != 0 || err != nil {
		t.Errorf("the scrub after that tells %+v, %v", again, err)
	}
	f.check(t, w.last, 7, 1, 1, 'A')
}

// TestLostBlockKeepsNoReplicaOut: a node that is alone has a block without a good copy. Another one is made a copy of it all the same, of which
// that block alone cannot be read, until it is written whole.
func TestLostBlockKeepsNoReplicaOut(t *testing.T) { virtually(t, testLostBlockKeepsNoReplicaOut) }

func testLostBlockKeepsNoReplicaOut(t *testing.T) {
	c := newCluster(t, "a")
	c.limit.TrailingBytes = 1
	a := c.start("a")
	w := c.writer('x')
	w.write(3, 0, 1, 'o', 1)
	w.write(7, 0, 4, 'A', 4)
	w.write(8, 0, 1, 'A', 1)
	c.cutLog(w)
	c.rot("a", 1, 'A')
	if _, _, err := a.ServeChunk(c.ctx(5*time.Second), blockstore.ChunkID{VDisk: 7}, 0); !errors.Is(err, errors.KindCorrupt) {
		t.Errorf("a node that knows nothing of lost blocks is given the chunk: %v", err)
	}
	b := c.joins("b", a)
	c.caughtUp(w.last)
	c.eventually("promoted", func() bool { return c.leader().Promote(c.ctx(5*time.Second), "b") == nil })
	if p := b.CatchUp(); p.ChunksPulled == 0 {
		t.Fatalf("nothing was copied: %+v", p)
	}
	lost := func(when string) {
		t.Helper()
		for _, n := range c.running() {
			n.check(t, w.last, 7, 0, 1, 'A')
			n.check(t, w.last, 7, 2, 2, 'A')
			if res, _, err := n.ReadLocal(c.ctx(5*time.Second), []wal.Span{{VDisk: 7, Block: 1, Count: 1}}, w.last); !errors.Is(err, errors.KindCorrupt) {
				t.Errorf("%s, the lost block reads on %s: %d results, %v", when, n.id, len(res), err)
			}
		}
	}
	lost("after the copy")
	w.part(7, 1, "part")
	c.caughtUp(w.last)
	lost("after a change of a part of it")
	w.write(7, 1, 1, 'A', 0)
	c.caughtUp(w.last)
	for _, n := range c.running() {
		n.check(t, w.last, 7, 0, 4, 'A')
	}
}

func (d *tapDevice) Peek(a wal.Addr, dst []byte) (bool, error) {
	present, err := d.Device.Peek(a, dst)
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, bad := d.bad[a]; bad {
		clear(dst)
	}
	return present && !d.bare.Load(), err
}

// keptDevice tells whether a repair of it is not durable yet.
type keptDevice struct {
	blockstore.Device
	fragile atomic.Bool
}

func (d *keptDevice) Repair(b blockstore.BadBlock, data []byte, present bool) (bool, error) {
	done, err := d.Device.Repair(b, data, present)
	if done {
		d.fragile.Store(true)
	}
	return done, err
}

func (d *keptDevice) Sync() error {
	d.fragile.Store(false)
	return d.Device.Sync()
}

// copiedDevice looks, when a chunk is put, whether the repairs of the others are durable.
type copiedDevice struct {
	*keptDevice
	put func(blockstore.ChunkID)
}

func (d copiedDevice) PutLayer(c blockstore.Layer) error {
	d.put(c.ChunkID)
	return d.Device.PutLayer(c)
}

// TestLastGoodCopyIsBehind: a block rotted on two nodes, and the third, which has it, is behind and becomes a copy of them. It is not copied over before
// another has it durably, though clients write beside it all the time.
func TestLastGoodCopyIsBehind(t *testing.T) {
	virtually(t, func(t *testing.T) {
		devices := map[string]*keptDevice{}
		c := newCluster(t, "a", "b", "c")
		c.wrap = func(id string, d blockstore.Device) blockstore.Device {
			devices[id] = &keptDevice{Device: d}
			return copiedDevice{devices[id], func(chunk blockstore.ChunkID) {
				for other, d := range devices {
					if d.fragile.Load() && chunk.VDisk == 7 {
						t.Errorf("%s copies over the last good copy: %s has not made its repair durable", id, other)
					}
				}
			}}
		}
		w, behind := c.behindRotten(1, 3)
		c.stop(c.follower().id) // it would know block 3
		c.start(behind)
		end := time.Now().Add(2 * replsync.LostAfter)
		for n := c.node(behind); time.Now().Before(end) && (n.CatchUp().Manifest == 0 || !n.applier.Progress.Settled()); {
			w.write(7, 2, 1, 'B', 0)
			time.Sleep(50 * time.Millisecond)
		}
		c.caughtUp(w.last)
		for _, n := range c.running() {
			n.check(t, w.last, 7, 1, 1, 'A')
			if _, _, err := n.ReadLocal(c.ctx(5*time.Second), []wal.Span{{VDisk: 7, Block: 3, Count: 1}}, w.last); !errors.Is(err, errors.KindCorrupt) {
				t.Errorf("block 3, of which there is no good copy, reads on %s: %v", n.id, err)
			}
		}
	})
}

// TestLastGoodCopyStarts: a block rotted on one node, another one, which has it, is down, and the third becomes a copy of the first. It waits for the one
// that is down.
func TestLastGoodCopyStarts(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		w, behind := c.behindRotten(3)
		other := c.follower().id
		c.stop(other)
		c.start(behind)
		time.Sleep(replsync.LostAfter / 2)
		c.start(other)
		c.caughtUp(w.last)
		c.stop(other)
		for _, n := range c.running() {
			n.check(t, w.last, 7, 3, 1, 'Z')
		}
	})
}

// behindRotten stops a node so that it becomes a copy of the others when it starts. Blocks of these rotted on their leader. Of 1, the node that was stopped
// has what they had; 3 was changed since it left.
func (c *cluster) behindRotten(blocks ...uint64) (w *writer, behind string) {
	c.t.Helper()
	c.limit.TrailingBytes = 1
	c.startAll()
	w = c.writer('x')
	w.write(3, 0, 1, 'o', 1)
	w.write(7, 0, 4, 'A', 4)
	c.caughtUp(w.last)
	for _, n := range c.running() {
		c.checkpoint(n)
	}
	behind = c.follower().id
	c.stop(behind)
	w.write(7, 2, 1, 'B', 0)
	w.write(7, 3, 1, 'Z', 0)
	c.cutLog(w)
	for _, block := range blocks {
		c.rot(c.leader().id, block, map[uint64]byte{1: 'A', 3: 'Z'}[block])
	}
	return w, behind
}

// cachedDevice has block 1 of vdisk 7 wrong on the disk alone: reads find it in the host's cache.
type cachedDevice struct {
	blockstore.Device
	mended []byte
}

func (d *cachedDevice) ScrubNext(*blockstore.ChunkID, int) ([]blockstore.BadBlock, *blockstore.ChunkID, error) {
	if d.mended != nil {
		return nil, nil, nil
	}
	return []blockstore.BadBlock{{Addr: wal.Addr{VDisk: 7, Block: 1}}}, nil, nil
}

func (d *cachedDevice) Repair(_ blockstore.BadBlock, data []byte, present bool) (bool, error) {
	d.mended = bytes.Clone(data)
	return present, nil
}

// TestScrubFromTheCache: what only the host's cache still has is written back to the disk, where no other replica has it.
func TestScrubFromTheCache(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		var dev *cachedDevice
		c.wrap = func(_ string, d blockstore.Device) blockstore.Device {
			dev = &cachedDevice{Device: d}
			return dev
		}
		a := c.start("a")
		c.writer('x').write(7, 0, 4, 'A', 4)
		if sum, err := a.Scrub(c.ctx(time.Minute), nil); err != nil || sum.Repaired != 1 || !bytes.Equal(dev.mended, fill(1, 'A')) {
			t.Errorf("the scrub tells %+v, %v", sum, err)
		}
	})
}

// TestRottenOnOneNode: where there is no other replica, a block that rotted and was then changed in part is not agreed on by a majority of one.
func TestRottenOnOneNode(t *testing.T) { virtually(t, testRottenOnOneNode) }

func testRottenOnOneNode(t *testing.T) {
	c := newCluster(t, "a")
	a := c.start("a")
	w := c.writer('x')
	w.write(7, 0, 4, 'A', 4)
	c.checkpoint(a)
	c.rot("a", 1, 'A')
	w.part(7, 1, "part")
	if _, _, err := a.ReadLocal(c.ctx(5*time.Second), []wal.Span{{VDisk: 7, Block: 1, Count: 1}}, w.last); !errors.Is(err, errors.KindCorrupt) {
		t.Errorf("the rotten block is read: %v", err)
	}
}
