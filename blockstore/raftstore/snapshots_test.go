package raftstore

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// withLatency makes each fetch take time, so the log moves on during a copy.
func withLatency(o *Options) { o.Peers = slowPeers{o.Peers.(*memFetcher), 3 * time.Millisecond} }

// The model covers the first blocks of a few virtual disks, which is two chunks of each.
const modelVDisks, modelBlocks = 4, 24

// cutLogBlock is the block that cutLog overwrites.
var cutLogBlock = wal.Addr{VDisk: 3}

// storedBlock is a block's content and the record that wrote it.
type storedBlock struct {
	data string
	seq  uint64
}

// snapshotModel writes to a cluster and knows what every view must contain.
type snapshotModel struct {
	*writer
	views map[blockstore.View]map[wal.Addr]storedBlock
}

func newSnapshotModel(t *testing.T) *snapshotModel {
	c := newCluster(t, "a", "b", "c")
	c.limit.TrailingBytes, c.limit.CatchUpStepBytes = 1, 1
	for _, id := range []string{"a", "b", "c"} {
		c.startWith(id, withLatency)
	}
	w := c.writer('x')
	w.write(3, 0, 1, 'o', 1)
	w.must(c.propose(blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureSnapshots), Writer: w.ses.Writer}))
	return &snapshotModel{w, map[blockstore.View]map[wal.Addr]storedBlock{blockstore.Live: {cutLogBlock: {seq: w.seq}}}}
}

func (m *snapshotModel) do(cmd blockstore.Command) blockstore.View {
	res := m.c.propose(cmd)
	m.must(res)
	m.last = res.Index
	return blockstore.View(res.Index)
}

func (m *snapshotModel) create() blockstore.View {
	v := m.do(blockstore.CreateSnapshotCommand(fmt.Sprint(m.last), time.Unix(1, 0)))
	m.views[v] = maps.Clone(m.views[blockstore.Live])
	return v
}

func (m *snapshotModel) remove(v blockstore.View) {
	m.do(blockstore.DeleteSnapshotCommand(v))
	delete(m.views, v)
}

// change writes data at an offset of each block of s, or trims the blocks if data is nil.
func (m *snapshotModel) change(s wal.Span, off int, data []byte) {
	live, rec := m.views[blockstore.Live], &wal.Record{}
	before := len(live)
	m.seq++
	for i := range s.Count {
		a := wal.Addr{VDisk: s.VDisk, Block: s.Block + i}
		if data == nil {
			rec.Trims = []wal.Span{s}
			delete(live, a)
			continue
		}
		block := make([]byte, wal.BlockSize)
		copy(block, live[a].data)
		copy(block[off:], data)
		live[a] = storedBlock{string(block), m.seq}
		rec.Ranges = append(rec.Ranges, wal.Range{Addr: a, Off: uint32(off), Data: data})
	}
	rec.AllocDelta = int64(len(live) - before)
	m.do(m.command(m.seq, rec))
}

func (m *snapshotModel) randomSteps(r *rand.Rand, steps int) {
	for range steps {
		s := wal.Span{VDisk: 10 + r.Uint64N(modelVDisks), Block: r.Uint64N(modelBlocks)}
		s.Count = 1 + r.Uint64N(modelBlocks-s.Block)
		switch k := r.IntN(10); {
		case k < 2:
			m.create()
		case k < 4 && len(m.views) > 2:
			m.remove(slices.Sorted(maps.Keys(m.views))[1+r.IntN(len(m.views)-1)])
		case k < 6:
			m.change(s, 0, nil)
		case k < 8:
			m.change(s, r.IntN(4000), fmt.Append(nil, "part ", m.seq))
		default:
			m.change(s, 0, fill(m.seq, 'w'))
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// verify compares every view on n with the model.
func (m *snapshotModel) verify(n *testNode) {
	m.c.t.Helper()
	for view, blocks := range m.views {
		for vdisk := uint64(10); vdisk < 10+modelVDisks; vdisk++ {
			got, _, err := n.LocalAt(view).ReadLocal(m.c.ctx(time.Minute), []wal.Span{{VDisk: vdisk, Count: modelBlocks}}, m.last)
			if err != nil {
				m.c.t.Fatalf("node %s, view %d: %v", n.id, view, err)
			}
			for i := range uint64(modelBlocks) {
				want, present := blocks[wal.Addr{VDisk: vdisk, Block: i}]
				data := got[0].Data[i*wal.BlockSize:][:wal.BlockSize]
				if present != (got[0].Present[i/8]>>(i%8)&1 == 1) || present && !bytes.Equal(data, []byte(want.data)) {
					m.c.t.Fatalf("node %s, view %d: block %d of vdisk %d is wrong", n.id, view, i, vdisk)
				}
			}
		}
	}
}

// awaitHeld waits until the state counts exactly the block versions that only snapshots contain.
func (m *snapshotModel) awaitHeld() {
	type version struct {
		wal.Addr
		seq uint64
	}
	held := map[version]bool{}
	for _, blocks := range m.views {
		for a, b := range blocks {
			if m.views[blockstore.Live][a].seq != b.seq {
				held[version{a, b.seq}] = true
			}
		}
	}
	m.c.eventually(fmt.Sprintf("%d blocks count as held", len(held)), func() (exact bool) {
		m.c.leader().View(func(s *blockstore.State, _ uint64) { exact = s.Held() == uint64(len(held)) })
		return exact
	})
}

// TestSnapshotsSurviveCatchUp: a replica that is behind the log, and restarts during its copy, gets every view right
// while snapshots come and go.
func TestSnapshotsSurviveCatchUp(t *testing.T) {
	for seed := range uint64(3) {
		inVirtualTime(t, fmt.Sprint(seed), func(t *testing.T) {
			m, r := newSnapshotModel(t), rand.New(rand.NewPCG(seed, 0))
			c := m.c
			m.randomSteps(r, 30)
			behind := c.follower().id
			c.stop(behind)
			m.randomSteps(r, 30)
			c.cutLog(m.writer)
			m.views[blockstore.Live][cutLogBlock] = storedBlock{seq: m.seq}
			for range 2 {
				n := c.startWith(behind, withLatency)
				c.eventually("it copies", func() bool { return n.CatchUp().ChunksListed > 0 })
				m.randomSteps(r, 8)
				if seed == 0 || !n.CatchUp().Active {
					break
				}
				c.stop(behind)
			}
			if c.node(behind) == nil {
				c.startWith(behind, withLatency)
			}
			m.randomSteps(r, 20)
			c.eventually("the copy is done", func() bool { return c.node(behind).Applied() >= m.last && c.node(behind).applier.Progress.Settled() })
			m.awaitHeld()
			for _, n := range c.running() {
				m.verify(n)
			}
			for view := range m.views {
				if view != blockstore.Live {
					m.remove(view)
				}
			}
			m.awaitHeld()
			m.verify(c.node(behind))
		})
	}
}

// TestRepairNamesTheVersion: a repair takes a snapshot's block from that snapshot, and takes no later bytes into a
// snapshot that the damaged replica has not applied yet.
func TestRepairNamesTheVersion(t *testing.T) {
	virtually(t, func(t *testing.T) {
		m := newSnapshotModel(t)
		c, block := m.c, wal.Span{VDisk: 10, Count: 1}
		m.change(block, 0, fill(0, 'A'))
		first := m.create()
		m.change(block, 0, fill(0, 'B'))
		c.caughtUp(m.last)
		n, changed := c.follower(), m.last
		c.checkpoint(n)
		c.rot(n.id, 0, 'A')
		if sum, err := n.Scrub(c.ctx(time.Minute), nil); err != nil || sum.Repaired != 1 {
			t.Fatalf("scrub of a snapshot's block: %+v, %v", sum, err)
		}
		m.verify(n)

		second := m.create()
		m.change(block, 0, fill(0, 'C'))
		q := VersionRequest{Block: wal.Addr{VDisk: 10}, LastIndex: changed, Applied: changed}
		if b, err := c.leader().ServeVersion(c.ctx(time.Minute), q); err != nil || !bytes.Equal(b.Data, fill(0, 'B')) {
			t.Errorf("a replica that is before the second snapshot gets later bytes, or %v", err)
		}
		m.remove(second)
		if _, err := c.leader().ServeVersion(c.ctx(time.Minute), q); !errors.Is(err, errors.KindNotReached) {
			t.Errorf("after the deletion of the version's snapshot: %v", err)
		}
		m.remove(first)
		if _, _, err := n.LocalAt(first).ReadLocal(c.ctx(time.Minute), []wal.Span{block}, m.last); !errors.Is(err, errors.KindStale) {
			t.Errorf("a read of a deleted snapshot: %v", err)
		}
	})
}
