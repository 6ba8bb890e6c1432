package poolrpc

import (
	"context"
	"runtime"
	"slices"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/pool/slot"
)

// onRun notes the memory of a failed call, as a disk that still uses it.
func (n *testNode) onRun(run *Run, each func(*Slot) error) error {
	n.w.locked(func() {
		if n.runs++; slices.Contains(n.inUse, run.Memory) {
			n.w.t.Error("the memory of a failed call was used again")
		}
	})
	for _, s := range run.Slots {
		if err := each(s); err != nil {
			n.w.locked(func() { n.inUse = append(n.inUse, run.Memory) })
			return err
		}
	}
	return nil
}

func (n *testNode) WriteRun(ctx context.Context, disk slot.DiskID, run *Run) error {
	return n.onRun(run, func(s *Slot) error { return n.Write(ctx, disk, s) })
}

func (n *testNode) ReadRun(ctx context.Context, disk slot.DiskID, run *Run) (bool, error) {
	full := true
	err := n.onRun(run, func(s *Slot) error {
		s.Mask = slot.Full
		err := n.Read(ctx, disk, s, false)
		full = full && s.Mask == slot.Full
		return err
	})
	return full, err
}

func TestLongTransfersUseRunsIfThereAreAny(t *testing.T) {
	for limit, wantRuns := range map[int32]int{0: 0, servedRunsMax: 2 + 2} {
		inWorld(t, func(t *testing.T, w *world) {
			n := w.nodes[0]
			n.server.runs = pagemem.NewMappings(limit)
			must(t, readBack(t.Context(), w.client(n.Node), w.store(pieces(0, 10, slot.Full))))
			if n.runs != wantRuns || n.synced != slot.Range(0, 10) {
				t.Errorf("%d runs instead of %d, and %d synced slots", n.runs, wantRuns, n.synced.Count())
			}
		})
	}
}

func TestAPutArrivesWhileTheDiskWrites(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.socketBytes = 2 * slot.PieceBytes
		for _, n := range w.nodes {
			n.delay("Write", 10*time.Millisecond, nil) // as fast as the link
		}
		slots, start := pieces(0, 48, slot.Full), time.Now()
		w.store(slots)
		if share := linkShare(len(slots), start); share < 0.8 {
			t.Errorf("the Put used %.2f of the link", share)
		}
	})
}

func TestAFailedRunKeepsItsMemory(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that a sync.Pool returns what it was given
	for _, delay := range []time.Duration{0, time.Hour} {
		inWorld(t, func(t *testing.T, w *world) {
			n, slots := w.nodes[0], w.store(pieces(0, slot.PerRun, slot.Full))
			n.delay("Read", delay, errors.Of(errors.KindIO))
			must(t, readBack(t.Context(), w.client(n.Node), slots))
			n.delay("Write", delay, errors.Of(errors.KindIO))
			if c, g := w.writer(n.Node); c.Put(t.Context(), g, slots) == nil {
				t.Error("a Put to a failing disk has succeeded")
			}
			w.locked(func() { n.fault = nil })
			if w.store(slots); len(n.inUse) != 2 {
				t.Errorf("%d runs have failed, want 2", len(n.inUse))
			}
		})
	}
}
