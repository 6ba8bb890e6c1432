package raftstore

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/tests/support/badmemory"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// bitFlipper damages the next record before the device computes its checksum.
type bitFlipper struct {
	blockstore.Device
	armed atomic.Bool
}

func (d *bitFlipper) Apply(index uint64, rec *wal.Record) error {
	if !d.armed.Swap(false) {
		return d.Device.Apply(index, rec)
	}
	damaged := *rec
	damaged.Ranges = slices.Clone(rec.Ranges)
	damaged.Ranges[0] = wal.Range{Addr: rec.Ranges[0].Addr, Data: bytes.Clone(rec.Ranges[0].Data)}
	damaged.Ranges[0].Data[0] ^= 1
	return d.Device.Apply(index, &damaged)
}

const outvotedVDisk = 7

// withOutvoted returns a cluster in which one follower has a wrong block with a valid checksum.
func withOutvoted(t *testing.T) (c *cluster, w *writer, bad *testNode) {
	c = newCluster(t, "a", "b", "c")
	c.wrap = func(_ string, d blockstore.Device) blockstore.Device { return &bitFlipper{Device: d} }
	c.startAll()
	features := blockstore.FeatureCatalog | blockstore.FeatureSnapshots | blockstore.FeaturePool
	w, bad = c.writer('w'), c.follower()
	w.must(c.propose(blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(features), Writer: w.ses.Writer}))
	bad.dev.(*bitFlipper).armed.Store(true)
	w.write(outvotedVDisk, 0, 4, 'x', 4)
	c.caughtUp(w.last)
	if bytes.Equal(outvotedBlock(t, bad, blockstore.Live), fill(0, 'x')) {
		t.Fatal("the block is not damaged")
	}
	return c, w, bad
}

func outvotedBlock(t *testing.T, n *testNode, view blockstore.View) []byte {
	results, _, err := n.LocalAt(view).ReadLocal(t.Context(), []wal.Span{{VDisk: outvotedVDisk, Count: 1}}, 0)
	expect.NoError(t, err)
	return results[0].Data
}

// repairFrom takes the state of source now, and returns the function that repairs n with it.
func repairFrom(t *testing.T, n, source *testNode) func() error {
	releaseLog := n.Auditor().KeepLog()
	index, state, err := source.Auditor().State(t.Context())
	expect.NoError(t, err)
	return func() error {
		defer releaseLog()
		return n.Auditor().Repair(t.Context(), index, state, []blockstore.ChunkID{{VDisk: outvotedVDisk}}, []string{addrOf(source.id)})
	}
}

func TestAuditRepairsBlocksAndStateBesideWrites(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, w, bad := withOutvoted(t)
		snapshot := blockstore.View(c.propose(blockstore.CreateSnapshotCommand("s", time.Now())).Index)
		badmemory.Damage(bad.Node, func(s *blockstore.State) { s.Pool().Zeros ^= 1 })
		repair := repairFrom(t, bad, c.leader())
		w.write(outvotedVDisk, 1, 1, 'y', 0)
		w.write(8, 0, 1, 'y', 1) // the state that the repair brings lacks these
		c.caughtUp(w.last)
		repaired := make(chan error)
		go func() { repaired <- repair() }()
		for block := range uint64(20) {
			w.write(9, block, 1, 'z', 1)
		}
		expect.NoError(t, <-repaired)
		for _, when := range []string{"after the repair", "after a restart"} {
			w.write(8, 0, 1, 'y', 0)
			c.caughtUp(w.last)
			bad.check(t, w.last, outvotedVDisk, 0, 1, 'x')
			bad.check(t, w.last, outvotedVDisk, 1, 1, 'y')
			bad.check(t, w.last, 9, 0, 20, 'z')
			if !bytes.Equal(outvotedBlock(t, bad, snapshot), fill(0, 'x')) {
				t.Errorf("%s, the snapshot has the damage", when)
			}
			c.eventually("equal states "+when, func() bool { return bytes.Equal(bad.encodedState(), c.leader().encodedState()) })
			c.stop(bad.id)
			bad = c.start(bad.id)
		}
	})
}

func TestAuditRepairSpreadsNoDamageOfItsSource(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, w, bad := withOutvoted(t)
		c.mute.Store(true)
		repair, ended := repairFrom(t, bad, c.leader()), make(chan error)
		go func() { ended <- repair() }()
		c.eventually("the copy", bad.replica.Copier.Marked)
		c.leader().dev.(*bitFlipper).armed.Store(true)
		w.write(8, 0, 3, 'y', 3)
		c.mute.Store(false)
		expect.NoError(t, <-ended)
		bad.check(t, w.last, outvotedVDisk, 0, 4, 'x')
		bad.check(t, w.last, 8, 0, 3, 'y')
	})
}

func TestAuditRepairThatIsKilledCanBeRepeated(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, w, bad := withOutvoted(t)
		c.mute.Store(true)
		repair, ended := repairFrom(t, bad, c.leader()), make(chan error)
		go func() { ended <- repair() }()
		c.eventually("the copy", bad.replica.Copier.Marked)
		w.write(8, 0, 3, 'y', 3)
		c.stop(bad.id)
		if <-ended == nil {
			t.Error("the interrupted repair reports success")
		}
		c.mute.Store(false)
		bad = c.start(bad.id)
		c.caughtUp(w.last)
		c.eventually("the end of the copy", func() bool { return !bad.replica.Copier.Marked() })
		expect.NoError(t, repairFrom(t, bad, c.leader())())
		bad.check(t, w.last, outvotedVDisk, 0, 4, 'x')
		bad.check(t, w.last, 8, 0, 3, 'y')
	})
}

func TestAuditRefusesALeaderAndADamagedState(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, w, bad := withOutvoted(t)
		expect.Error(t, repairFrom(t, c.leader(), bad)(), errors.KindBusy, "while it leads")
		c.leader().check(t, w.last, outvotedVDisk, 0, 4, 'x')
		state := c.leader().encodedState()
		state[len(state)-1] ^= 1
		expect.Error(t, bad.Auditor().Repair(t.Context(), w.last, state, nil, nil), errors.KindCorrupt, "checksum")
	})
}

func TestAuditHashesStatesOfDifferentIndexes(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, w, follower := withOutvoted(t)
		copyState := func(n *testNode) func() string {
			index, state, err := n.Auditor().State(t.Context())
			expect.NoError(t, err)
			w.write(8, w.seq, 1, 'y', 1)
			return func() string {
				return string(expect.Value(n.Auditor().HashState(t.Context(), state, index, w.last)))
			}
		}
		early, late := copyState(follower), copyState(c.leader())
		badmemory.Damage(follower.Node, func(s *blockstore.State) { s.Pool().Zeros ^= 1 })
		damaged := copyState(follower)
		if early() != late() || damaged() == late() {
			t.Errorf("sound states have the hashes %x and %x, and a damaged one %x", early(), late(), damaged())
		}
		expect.Value(follower.Auditor().ServeLayer(t.Context(), LayerRequest{Chunk: blockstore.ChunkID{VDisk: outvotedVDisk}}))
		if follower.Status().LogKept {
			t.Error("a comparison makes the log grow")
		}
	})
}
