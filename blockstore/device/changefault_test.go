package device

import (
	stderrors "errors"
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/wal"
)

func trim(vdisk, block, count uint64) *wal.Record {
	return &wal.Record{Trims: []wal.Span{{VDisk: vdisk, Block: block, Count: count}}}
}

// mustCloseClean closes d, in which no call has left a lock or a pin, and finds every file closed.
func mustCloseClean(t *testing.T, d *Device, vol *fakeVolume) {
	t.Helper()
	for id, c := range d.cached() {
		if !c.Mu.TryLock() {
			t.Fatalf("after %q chunk %v is locked", vol.site, id)
		}
		c.Mu.Unlock()
	}
	if err := d.Close(); err != nil || vol.opened != 0 {
		t.Fatalf("after %q: %v, and %d files are open", vol.site, err, vol.opened)
	}
	for id, c := range d.cached() {
		if c.pins != min(1, len(lateData(c.Window))) {
			t.Errorf("after %q chunk %v has %d pins", vol.site, id, c.pins)
		}
	}
	if !d.tryLocks() {
		t.Fatalf("after %q a lock is held", vol.site)
	}
}

// rareChange is something done to a device that has blocks 0 to 3 of vdisk 7, and a spare window.
type rareChange struct {
	disk   func(vol *fakeVolume) // what happens to the disk first
	log    []*wal.Record
	call   func(d *Device) error // after the log
	effect *wal.Record           // of call
}

var rareChanges = map[string]rareChange{
	"a long trim":          {log: []*wal.Record{trim(7, 0, 1<<40)}},
	"zeros in a new file":  {log: []*wal.Record{{Zeros: []wal.Span{{VDisk: 7, Block: 16, Count: 2}}}}},
	"too many late blocks": {log: []*wal.Record{part(7, 0, 1, "a"), part(7, 1, 1, "b"), part(7, 2, 1, "c"), part(7, 3, 1, "d")}},
	"a write over unreadable sums": {
		disk: func(vol *fakeVolume) { vol.files[fileName(window.Small, 0, "sum")].dead = map[int64]bool{0: true} },
		log:  []*wal.Record{whole(7, 0, 4, 3)},
	},
	"a checkpoint on a full disk": {disk: func(vol *fakeVolume) { vol.room = 0 }, call: everyCall["Checkpoint"]},
	"a repair to absent beside a late block": {
		disk: func(vol *fakeVolume) { vol.files[fileName(window.Small, 0, "data")].pages[0][7] ^= 1 },
		log:  []*wal.Record{part(7, 1, 1, "a")},
		call: func(d *Device) error {
			return second(d.Repair(BadBlock{Addr: wal.Addr{VDisk: 7}, LastIndex: d.Applied()}, nil, false))
		},
		effect: trim(7, 0, 1),
	},
	"a reset with a late block": {log: []*wal.Record{part(7, 1, 1, "a")}, call: everyCall["ResetTo"]},
	"a copy into a new file": {
		log: []*wal.Record{whole(7, 1, 1, 2)},
		call: func(d *Device) error {
			c := blockstore.ChunkData{ChunkInfo: blockstore.ChunkInfo{ChunkID: geom.ChunkOf(7, 16)}, Present: append([]byte{1}, make([]byte, 29)...), Data: zeroBlock[:]}
			return stderrors.Join(d.PutChunk(c), d.ResetTo(9, nil))
		},
		effect: whole(7, 16, 1, 0),
	},
	"a trim that a copy follows": {
		call: func(d *Device) error {
			return stderrors.Join(d.Follow(9, trim(7, 2, 1<<40), upTo(chunkmap.LastID)), d.ResetTo(9, nil))
		},
		effect: trim(7, 2, 1<<40),
	},
}

// TestRareChangesFail fails each operation of each change in turn, or lets the device die beside it, as by a write that is behind. The device is dead
// then and holds on to nothing; opened again, it comes to the exact content by the same change.
func TestRareChangesFail(t *testing.T) {
	for name, c := range rareChanges {
		t.Run(name, func(t *testing.T) {
			n := 1
			for c.failAt(t, n, false) && c.failAt(t, n, true) {
				n++
			}
			if n == 1 {
				t.Error("it made no I/O")
			}
		})
	}
}

// failAt makes one attempt, and tells whether the change has an operation n.
func (c rareChange) failAt(t *testing.T, n int, beside bool) bool {
	base := []*wal.Record{whole(7, 0, 4, 9), whole(8, 0, 1, 1), trim(8, 0, 16)}
	log, vol := slices.Concat(base, c.log), newFakeVolume(1)
	d := mustOpen(t, t.TempDir(), vol)
	mustApply(t, d, base...)
	mustCheckpoint(t, d, "")
	if c.disk != nil {
		c.disk(vol)
	}
	d.chunks.Table = &faultMap{d.chunks.Table, vol}
	vol.reads, vol.err, vol.ops, vol.fail = true, errOdd, 0, n
	if beside {
		vol.err, vol.during = nil, func() { _ = d.status.Fail("test", errOdd) }
	}
	err := c.run(d, log)
	if vol.site == "" && err == nil {
		return false
	}
	mended := err == nil && vol.site == "read small.0000.sum" // a page that cannot be written is probed twice
	if !mended && (err == nil && !beside || d.status.Alive() == nil) {
		t.Fatalf("with operation %d (%s) failed: %v; dead of: %v", n, vol.site, err, d.status.Alive())
	}
	mustCloseClean(t, d, vol)
	vol.fail = 0
	d = mustOpen(t, d.status.Dir, vol)
	defer d.Close()
	m := newModel()
	for _, rec := range log {
		m.apply(rec)
	}
	if c.effect != nil {
		m.apply(c.effect)
	}
	again := c.run(d, log)
	if bad, err := differs(d, m, nil); again != nil || err != nil || len(bad) > 0 {
		t.Fatalf("after a failure of operation %d (%s): %v; content: %v %v", n, vol.site, again, err, bad)
	}
	return true
}

// run applies what d lacks of log, unless a copy has begun, and makes the call.
func (c rareChange) run(d *Device, log []*wal.Record) (err error) {
	for i := d.Applied(); i < uint64(len(log)) && err == nil && !d.Incomplete(); i++ {
		err = d.Apply(i+1, log[i])
	}
	if err == nil && c.call != nil {
		err = c.call(d)
	}
	return err
}
