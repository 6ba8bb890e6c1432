package remains

import (
	"context"
	"io"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
)

var stuck = slot.Info{Segment: 1, Ino: 7, Piece: 3, Mask: 0b1111}

const snapshot = blockstore.View(5)

// cluster has one slot of four blocks in two data shards and one of parity. The first row is only in the parity.
type cluster struct {
	*Examiner
	segment         table.Segment
	working         map[slot.DiskID]pool.Location
	readable        slot.Mask
	pages           map[blockstore.View][]byte // nil: unreadable
	reads, rewrites int
}

func newCluster() *cluster {
	c := &cluster{segment: table.Segment{ID: 1, Slots: 1, Next: 1}, readable: 0b1100,
		working: map[slot.DiskID]pool.Location{1: {}, 2: {}, 3: {}}, pages: map[blockstore.View][]byte{}}
	for index, missing := range []slot.Set{slot.SetOf(0), slot.SetOf(0), ""} {
		c.segment.Copies = append(c.segment.Copies,
			table.Copy{Disk: slot.DiskID(1 + index), Shard: slot.ShardOf(2, index), Missing: missing})
	}
	c.point(blockstore.Live, 0b1100)
	c.Examiner = New(c, func(owners []slot.Owner) { c.rewrites += len(owners) })
	return c
}

func (c *cluster) point(v blockstore.View, mask slot.Mask) {
	c.pages[v] = make([]byte, slot.BlockSize)
	filemap.Set(c.pages[v], stuck.Owner, filemap.Pointer{Ref: stuck.Ref, Stored: stuck.Mask.Count(), Mask: mask})
}

func (c *cluster) round(t *testing.T) {
	c.Round(t.Context(), &table.Table{Segments: []*table.Segment{&c.segment}}, 10, c.working)
}

func (c *cluster) Readable(context.Context, []pool.Location, slot.Ref) slot.Info {
	c.reads++
	return slot.Info{Ref: stuck.Ref, Owner: stuck.Owner, Mask: c.readable}
}

func (c *cluster) Page(_ context.Context, v blockstore.View, _ filemap.PageAddr, _ uint64) ([]byte, error) {
	if c.pages[v] == nil {
		return nil, io.EOF
	}
	return c.pages[v], nil
}

func (c *cluster) Snapshots() []blockstore.View { return slices.Sorted(maps.Keys(c.pages))[1:] }

func TestWhatIsRewrittenAndWhatCountsAsLost(t *testing.T) {
	for name, test := range map[string]struct {
		prepare   func(*cluster)
		rewrites  int
		isDamaged bool // and not lost
		views     []blockstore.View
	}{
		"an unused row":          {prepare: func(*cluster) {}, rewrites: 1, isDamaged: true},
		"the file uses the row":  {prepare: func(c *cluster) { c.point(blockstore.Live, 0b1110) }},
		"a snapshot uses it":     {prepare: func(c *cluster) { c.point(snapshot, 0b1110) }, rewrites: 1},
		"an unreadable map":      {prepare: func(c *cluster) { c.pages[blockstore.Live] = nil }},
		"an unreadable snapshot": {prepare: func(c *cluster) { c.pages[snapshot] = nil }, rewrites: 1},
		"a damaged pointer":      {prepare: func(c *cluster) { c.pages[blockstore.Live][3*filemap.PointerBytes+9]++ }},
		"no readable block":      {prepare: func(c *cluster) { c.readable = 0; c.point(blockstore.Live, 0) }},
		"rot in different rows":  {prepare: func(c *cluster) { c.readable = stuck.Mask }, isDamaged: true},
		"a pull can succeed":     {prepare: func(c *cluster) { c.segment.Copies[0].Missing = "" }},
		"too few disks work":     {prepare: func(c *cluster) { c.working = map[slot.DiskID]pool.Location{3: {}} }},
		"a dead disk has the row": {rewrites: 1, isDamaged: true,
			prepare: func(c *cluster) { c.segment.Copies[0].Missing = ""; delete(c.working, 1) }},
		"only a snapshot is left": {isDamaged: true, views: []blockstore.View{snapshot},
			prepare: func(c *cluster) { c.point(blockstore.Live, 0); c.point(snapshot, 0b100) }},
	} {
		c := newCluster()
		test.prepare(c)
		c.round(t)
		damage, isDamaged := c.Damage()[stuck.Segment]
		if c.rewrites != test.rewrites || isDamaged != test.isDamaged || !slices.Equal(damage.Views, test.views) {
			t.Errorf("%s: %d rewrites, and the damage is %+v", name, c.rewrites, damage)
		}
	}
}

func TestASlotIsReadAgainRarelyUnlessItsCopiesChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		for range 24 * 60 {
			c.round(t)
			time.Sleep(time.Minute)
		}
		if c.reads < 24 || c.reads > 30 {
			t.Errorf("%d reads in a day", c.reads)
		}
		c.readable = 0b100
		c.segment.Copies[2].Missing = slot.SetOf(0)
		c.round(t)
		if len(c.Damage()) > 0 {
			t.Error("further rot has not made the slot lost")
		}
		c.segment.Free = slot.SetOf(0)
		c.round(t)
		if len(c.findings) > 0 {
			t.Error("the finding has outlived its slot")
		}
	})
}
