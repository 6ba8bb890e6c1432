package disk_test

import (
	"context"
	"testing"
	"testing/synctest"

	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/support/simdisk"
)

func TestOneReadCoversOnlyAShortGap(t *testing.T) {
	simulated(t, func(r *rig, _ *simdisk.Disk, m *meter) {
		r.ok(r.put(0, slot.Full, 1))
		for mask, want := range map[slot.Mask]int64{
			slot.Run(0, 50): 1, slot.Run(1, 2): 1, slot.Run(8, 16): 1, slot.Run(8, 9): 2, slot.Run(32, 64): 2,
		} {
			m.reads.Store(0)
			r.ok(r.read(0, mask, 1))
			if got := m.reads.Load(); got != want {
				t.Errorf("blocks %x took %d reads, want %d", mask, got, want)
			}
		}
	})
}

func TestOnlyAReadThatMayBlockOutlastsItsContext(t *testing.T) {
	for _, mayBlock := range []bool{false, true} {
		simulated(t, func(r *rig, d *simdisk.Disk, _ *meter) {
			r.ok(r.put(0, 1, 1))
			ctx, cancel := context.WithCancel(r.t.Context())
			wait := disk.Cancelable
			if mayBlock {
				wait = disk.Blocking
			}
			d.Hang()
			defer d.Resume()
			returned := make(chan error, 1)
			go func() {
				_, err := r.Read(ctx, ref(0), 1, make([]byte, disk.ImageBytes), wait)
				returned <- err
			}()
			synctest.Wait()
			cancel()
			synctest.Wait()
			if isBlocked := len(returned) == 0; isBlocked != mayBlock {
				t.Errorf("may block: %v; is blocked: %v", mayBlock, isBlocked)
			}
		})
	}
}
