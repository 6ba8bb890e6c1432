package space

import (
	"bytes"
	"path/filepath"
	"testing"

	"dfs/pool/disk"
	"dfs/pool/slot"
	"dfs/tests/harness"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

const (
	copySlots      = 32
	copySlackBytes = 96 << 10 // for the summary and the file system's own blocks
)

// loneCopy is a pool disk without a node, with one copy of segment 1.
type loneCopy struct {
	*disk.Disk
	t          *testing.T
	dir        string
	mask       slot.Mask
	free       slot.Set
	emptyBytes uint64
}

func newLoneCopy(t *testing.T, dir string, mask slot.Mask) *loneCopy {
	c := &loneCopy{t: t, dir: dir, mask: mask}
	c.open()
	must(t, c.Format(t.Context(), "cluster"))
	must(t, c.Create(t.Context(), slot.Part{Segment: 1}, slot.Stamp{Index: 1}))
	c.emptyBytes = c.Room().FreeBytes
	for n := range copySlots {
		s := pooltest.Slot(slot.Ref{Segment: 1, Slot: n}, mask, 1)
		must(t, c.Write(t.Context(), s.Head, s.Buffer))
	}
	must(t, c.Sync(t.Context(), slot.Part{Segment: 1}, slot.Range(0, copySlots)))
	must(t, c.Poll(t.Context()))
	return c
}

func (c *loneCopy) open() {
	var err error
	c.Disk, err = disk.Open(c.t.Context(), disk.OS{}, c.dir, "")
	must(c.t, err)
	c.t.Cleanup(c.Close)
}

func (c *loneCopy) punchEveryOther() {
	for n := 0; n < copySlots; n += 2 {
		c.free = c.free.Union(slot.SetOf(n))
	}
	must(c.t, c.Punch(c.t.Context(), slot.Part{Segment: 1}, c.free))
}

func (c *loneCopy) layout() disk.Listing {
	return disk.Listing{Held: slot.Range(0, copySlots).Minus(c.free), Free: c.free, Next: copySlots}
}

func (c *loneCopy) blocks() uint64 { return uint64(c.layout().Held.Count() * (1 + c.mask.Count())) }

// check compares the disk's figures and contents with the slots that are not free.
func (c *loneCopy) check(when string) {
	c.t.Helper()
	want, room := int64(c.blocks()*slot.BlockSize), c.Room()
	for _, taken := range []int64{int64(room.UsedBytes), int64(c.emptyBytes - room.FreeBytes)} {
		if taken < want-copySlackBytes || taken > want+copySlackBytes {
			c.t.Errorf("%s, slots of %d bytes take %d: %+v", when, want, taken, room)
		}
	}
	for n := range c.layout().Held.All() {
		s, got := pooltest.Slot(slot.Ref{Segment: 1, Slot: n}, c.mask, 1), make([]byte, disk.ImageBytes)
		_, err := c.Read(c.t.Context(), s.Ref, slot.Full, got, disk.Cancelable)
		if err != nil || !bytes.Equal(got[slot.BlockSize:], s.Buffer[slot.BlockSize:]) {
			c.t.Fatalf("%s, slot %d has changed: %v", when, n, err)
		}
	}
}

func TestACopyTakesOnlyTheSpaceOfItsSlots(t *testing.T) {
	tier.Long(t)
	onEachPoolFileSystem(t, func(t *testing.T, kind harness.FileSystem) {
		cluster := harness.Start(t, harness.Options{Nodes: 1})
		for _, mask := range []slot.Mask{slot.Full, slot.Run(0, 25), slot.Run(3, 9) | slot.Run(40, 60)} {
			c := newLoneCopy(t, cluster.NewLoopDisk(kind, 300<<20).Sub("pool").Dir, mask)
			c.check("after the writes")
			c.punchEveryOther()
			c.check("after the punches")

			c.Close()
			copyWithoutHoles(t, c.dir)
			c.open()
			must(t, c.RepunchHoles(t.Context(), slot.Part{Segment: 1}, c.layout(), func(int) {}))
			c.check("after rsync and a scrub")

			must(t, c.Discard(t.Context(), slot.Part{Segment: 1}, slot.Stamp{Index: 1}))
			c.free = slot.Range(0, copySlots)
			c.check("after the discard")
		}
	})
}

func TestAPoolDiskWithoutAFreeBytePunchesAndDeletes(t *testing.T) {
	tier.Long(t)
	onEachPoolFileSystem(t, func(t *testing.T, kind harness.FileSystem) {
		d := leaveRoom(t, harness.Start(t, harness.Options{Nodes: 1}).NewLoopDisk(kind, 300<<20), 16<<20)
		c := newLoneCopy(t, d.Dir, slot.Full)
		smalldisk.Fill(t, filepath.Dir(d.Dir))
		c.punchEveryOther()
		if used := c.Room().UsedBytes; used > c.blocks()*slot.BlockSize+copySlackBytes {
			t.Errorf("%d bytes are used after the punches", used)
		}
		smalldisk.Fill(t, d.Dir)
		must(t, c.Discard(t.Context(), slot.Part{Segment: 1}, slot.Stamp{Index: 1}))
		must(t, c.Status().Failure)
	})
}
