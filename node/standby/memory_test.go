package standby

import (
	"maps"
	"testing"

	"dfs/pool/slot"
	"dfs/tests/support/expect"
)

func TestWhatWasSentEndsAtTheNextStart(t *testing.T) {
	dir, disks := t.TempDir(), newBox().disks
	run := func(startIndex uint64, want map[slot.DiskID]uint64) *memory {
		t.Helper()
		m := &memory{dir: dir, startIndex: startIndex}
		m.load()
		m.noteDisks(disks[:len(want)], 0)
		if !maps.Equal(m.sent, want) {
			t.Errorf("after the start at %d: %v, want %v", startIndex, m.sent, want)
		}
		expect.NoError(t, m.store(diskRef{DiskID: 1}))
		return m
	}
	expect.NoError(t, run(10, map[slot.DiskID]uint64{1: 10, 2: 10}).beginSending(1))
	run(20, map[slot.DiskID]uint64{1: 20, 2: 10})
	run(30, map[slot.DiskID]uint64{1: 20, 2: 10, 3: 30})
}
