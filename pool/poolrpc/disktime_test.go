package poolrpc

import (
	"testing"
	"time"

	"dfs/pool/slot"
)

func TestAWriterLearnsTheTimeOfTheSlowestDisk(t *testing.T) {
	for name, shards := range map[string]int{"copies": 1, "parity": 2} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				const puts, syncTakes = 3 * risePuts, 80 * time.Millisecond
				nodes := w.newLayout(shards, 3-shards)
				nodes[2].delay("Sync", syncTakes, nil)
				c, g := w.writer("client")
				for i := range puts {
					must(t, c.Put(t.Context(), g, pieces(i, i+1, 1)))
				}
				if got := c.PutCost(); got.DiskTime < syncTakes*9/10 || got.DiskTime > syncTakes || got.Disks != 3 {
					t.Errorf("the writer estimates %v", got)
				}
			})
		})
	}
}

func TestTheWaitForTheLinkIsNoDiskTime(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, g := w.writer("client")
		must(t, c.Put(t.Context(), g, pieces(0, 8, slot.Full)))
		if got := c.PutCost().DiskTime; got != 0 {
			t.Errorf("the writer estimates %v", got)
		}
	})
}

func TestOneSpinUpHardlyCounts(t *testing.T) {
	var d diskTime
	d.note(12 * time.Second)
	if got := d.get(); got <= 0 || got > 30*time.Millisecond {
		t.Errorf("the estimate is %v", got)
	}
}
