package storage_test

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/base/pagemem"
	"dfs/pool/disk"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

// unpunched keeps free slots readable, as they are until their punch.
type unpunched struct{ disk.File }

func (unpunched) Punch(_, _ int64) error { return nil }

func runAt(segment slot.SegmentID, first int) *poolrpc.Run {
	run := &poolrpc.Run{Memory: pagemem.NewMappings(1).Get()}
	for i := range slot.PerRun {
		s := pooltest.Slot(ref(segment, first+i), slot.Full, 1)
		copy(run.Memory.Bytes[i*disk.ImageBytes:], s.Buffer)
		run.Slots = append(run.Slots, s)
	}
	return run
}

func TestEachSlotOfARunIsCheckedAgainstTheTable(t *testing.T) {
	run(t, func(r rig) {
		wrap := func(_ string, f disk.File) disk.File { return unpunched{f} }
		a := r.nodeOn("a", &pooltest.Wrapped{Machine: simdisk.Mounts{"/d": newDisk()}, Wrap: wrap}, "/d")
		s := r.grant(8, a, r.node("b"))
		_, index := r.Table()
		_, err := a.Copies(r.Context(), s.Whole(), index)
		r.ok(err)
		r.fails(a.WriteRun(r.Context(), a.id, runAt(s, 5)), errors.KindInvalid, "never granted")
		r.ok(a.WriteRun(r.Context(), a.id, runAt(s, 0)))
		r.ok(a.WriteRun(r.Context(), a.id, runAt(s, 4)))
		var events table.Events
		events.Adopt(ref(s, 7), 2)
		r.ok(r.Record(events))
		r.free(ref(s, 7))
		settle()
		for first, want := range map[int]bool{0: true, 4: false} {
			if served, err := a.ReadRun(r.Context(), a.id, runAt(s, first)); served != want || err != nil {
				r.Errorf("the run at slot %d was served: %v, %v", first, served, err)
			}
		}
		r.fails(a.WriteRun(r.Context(), a.id, runAt(s, 4)), errors.KindStale, "free")
	})
}
