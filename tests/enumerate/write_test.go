package enumerate

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"dfs/fs/fsck"
	"dfs/tests/support/simdisk"
	"dfs/tests/support/tier"
)

var fsckDevice = fsck.FromDevice

// shortWrites is how many sequences of each length a run takes, unless it is a soak.
const shortWrites = 4

// TestWrites loses the power of a node at each write, sync, rename and commit that reaches its disk.
func TestWrites(t *testing.T) {
	rng, place := draw(t)
	list, end := chosen(t, rng, true, shortWrites)
	if end.IsZero() && len(list) > shortWrites {
		list = append(sample(rng, list[:len(list)-shortWrites], shortWrites), list[len(list)-shortWrites:]...)
	}
	var bases [4]*simdisk.Disk // without a checkpoint, and with one; then both with a snapshot
	snapshots := [4]snapshotOracles{2: {}, 3: {}}
	for i := range bases {
		inBubble(t, func() (err error) {
			bases[i], err = baseDisk(i%2 > 0, snapshots[i])
			return err
		})
	}
	if t.Failed() {
		return
	}
	each(t, place, list, end, "writes", func(nth int, s sequence, n *counts) (err error) {
		r := rand.New(rand.NewPCG(uint64(place.seed), uint64(nth)+2))
		base := r.IntN(2)
		if nth%snapshotEvery == 0 {
			base += 2
		}
		inBubble(t, func() error { err = writes(bases[base], maps.Clone(snapshots[base]), s, r, n); return nil })
		return wrap(err, "DFS_SEED=%d DFS_FROM=%d draws the same again", place.seed, nth)
	})
}

// TestFurtherWrites is TestWrites with the seed of make test-long, which draws other sequences for each turn.
func TestFurtherWrites(t *testing.T) {
	tier.Long(t)
	TestWrites(t)
}

// baseDisk is the disk of a node with the tree that sequences begin with. It has a snapshot unless snapshots is nil.
func baseDisk(checkpoint bool, snapshots snapshotOracles) (*simdisk.Disk, error) {
	m, err := start(simdisk.New(simdisk.NewPower(nil)))
	if err != nil {
		return nil, err
	}
	defer m.stop()
	if err := m.mount(new(clock)); err != nil {
		return nil, err
	}
	if err := m.setUp(); err != nil {
		return nil, err
	}
	if snapshots != nil {
		if err := m.setUpSnapshot(snapshots); err != nil {
			return nil, err
		}
	}
	time.Sleep(10 * time.Second) // a spare segment is filled
	if checkpoint {
		if err := m.node.Checkpoint(background()); err != nil {
			return nil, err
		}
	}
	return m.disk.Clone(nil)
}

// writes runs one sequence and all its crashes.
func writes(base *simdisk.Disk, snapshots snapshotOracles, s sequence, rng *rand.Rand, n *counts) error {
	clock := laterClock()
	o, at, ops, err := recorded(base, snapshots, s, rng, clock) // at: with all operations below i
	if err != nil {
		return err
	}
	n.writes.Add(int64(len(ops)))
	seen := map[uint64]bool{}
	for i := range len(ops) + 1 {
		var e *simdisk.Op
		what := "crash at the end"
		if i < len(ops) {
			e = &ops[i]
			what = fmt.Sprintf("crash in write %d of %d (%v)", i+1, len(ops), e)
		}
		for l := range simdisk.Torn + 1 {
			d, err := at.Clone(rng)
			if err != nil {
				return err
			}
			d.Crash(e, l)
			if sum := d.Sum(); seen[sum] {
				n.same.Add(1)
				continue
			} else {
				seen[sum] = true
			}
			n.points.Add(1)
			if err := afterLoss(d, o, snapshots, i, clock); err != nil {
				return fmt.Errorf("%s, %v: %w", what, l, err)
			}
		}
		if e != nil {
			at.Redo(e)
		}
	}
	return nil
}

// recorded runs a sequence, with a checkpoint before its last operation (1) or its end (2), and returns the disk from before, and what was done to it.
func recorded(base *simdisk.Disk, snapshots snapshotOracles, s sequence, rng *rand.Rand,
	clock *clock) (*oracle, *simdisk.Disk, []simdisk.Op, error) {
	checkpoint, victim := rng.IntN(3), rng.IntN(2)
	d, err := base.Clone(nil)
	if err != nil {
		return nil, nil, nil, err
	}
	m, err := start(d)
	if err != nil {
		return nil, nil, nil, err
	}
	defer m.stop()
	if err := m.mount(clock); err != nil {
		return nil, nil, nil, err
	}
	if err := settle(m.store); err != nil {
		return nil, nil, nil, err
	}
	before, err := d.Record()
	if err != nil {
		return nil, nil, nil, err
	}
	m.client.before = func(nth int) error {
		if checkpoint == 1 && nth == len(s)-1 || checkpoint == 2 && nth == len(s) {
			if err := m.node.Checkpoint(background()); err != nil {
				return err
			}
		}
		return m.snapshotStep(nth, len(s), victim, snapshots)
	}
	o, err := s.run(m.client, d.Recorded)
	m.closeAll()
	return o, before, d.EndRecord(), err
}

// afterLoss starts the node from what a loss of power left, and mounts.
func afterLoss(d *simdisk.Disk, o *oracle, snapshots snapshotOracles, writes int, clock *clock) error {
	m, err := start(d)
	if err != nil {
		return wrap(err, "start")
	}
	defer m.stop()
	if err := m.check(true); err != nil {
		return wrap(err, "before anybody mounts it")
	}
	if err := m.judgeSnapshots(snapshots, writes); err != nil {
		return err
	}
	if err := m.mount(clock); err != nil {
		return wrap(err, "mount")
	}
	if err := m.judge(o, writes); err != nil {
		return err
	}
	if err := settle(m.store); err != nil {
		return err
	}
	select {
	case err := <-m.fatal:
		return wrap(err, "the node ended itself")
	default:
	}
	if err := m.judgeSnapshots(snapshots, writes); err != nil {
		return wrap(err, "at the end")
	}
	return wrap(m.check(false), "at the end")
}
