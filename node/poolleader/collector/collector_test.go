package collector

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// cluster has one segment with one dropped slot.
type cluster struct {
	segment    table.Segment
	pages      map[blockstore.View][]byte // nil: unreadable
	summary    []slot.Info
	silent     error
	beforeRead func()
	reads      int
	freed      bool
	second     *cluster // another member's replica, if it differs
}

var dropped = slot.Info{Segment: 1, Ino: 7, Piece: 130, Mask: 7}

func page(points bool) []byte {
	b := make([]byte, slot.BlockSize)
	if points {
		filemap.Set(b, dropped.Owner, filemap.Pointer{Ref: dropped.Ref, Stored: 3, Mask: 1})
	}
	return b
}

func newCluster() (*cluster, *Collector) {
	c := &cluster{pages: map[blockstore.View][]byte{0: page(false)}, summary: []slot.Info{dropped}, beforeRead: func() {},
		segment: table.Segment{ID: 1, Slots: 8, Next: 1, Changed: 10, Dropped: slot.SetOf(0),
			Copies: []table.Copy{{Disk: 1}}}}
	return c, New(c, slog.New(slog.DiscardHandler))
}

func (c *cluster) table() *table.Table { return &table.Table{Segments: []*table.Segment{&c.segment}} }

func (c *cluster) Summary(context.Context, slot.DiskID, slot.Part) ([]slot.Info, error) {
	c.reads++
	return c.summary, c.silent
}

func (c *cluster) Page(_ context.Context, v blockstore.View, at filemap.PageAddr, minIndex uint64) ([]byte, error) {
	if c.beforeRead(); c.pages[v] == nil || minIndex < c.segment.Changed || at.Block != filemap.Base+1 {
		return nil, io.EOF
	}
	return c.pages[v], nil
}

func (c *cluster) EachPage(_ context.Context, _ blockstore.View, _ uint64, f func(filemap.PageAddr) error) error {
	return f(filemap.PageAt(dropped.Ino, filemap.Base+1))
}

func (c *cluster) Snapshots() []blockstore.View { return slices.Sorted(maps.Keys(c.pages))[1:] }

func (c *cluster) Confirm(ctx context.Context, unused []slot.Info, _ uint64) bool {
	if c.second == nil {
		return true
	}
	used, err := FindUse(ctx, c.second, unused, c.segment.Changed)
	return !used && err == nil
}

func (c *cluster) RevivedAfter(_ slot.SegmentID, index uint64) bool { return c.segment.Revived > index }

func (c *cluster) Propose(context.Context, ...table.Change) error {
	c.freed = true
	return nil
}

func (c *cluster) lose() { c.summary, c.segment.Copies[0].Missing = nil, slot.SetOf(0) }

func TestWhatIsFreed(t *testing.T) {
	for name, test := range map[string]struct {
		prepare        func(*cluster)
		freed, stopped bool
	}{
		"no pointer":                    {prepare: func(c *cluster) { c.pages[5] = page(false) }, freed: true},
		"live pointer":                  {prepare: func(c *cluster) { c.pages[0] = page(true) }, stopped: true},
		"older snapshot":                {prepare: func(c *cluster) { c.pages[4], c.pages[5] = page(true), page(false) }},
		"snapshot before the live read": {prepare: func(c *cluster) { c.beforeRead = func() { c.pages[11] = page(true) } }},
		"unreadable live view":          {prepare: func(c *cluster) { c.pages[0] = nil }},
		"unreadable snapshot":           {prepare: func(c *cluster) { c.pages[5] = nil }},
		"damaged pointer":               {prepare: func(c *cluster) { c.pages[0][2*filemap.PointerBytes] = 1 }},
		"unknown owner":                 {prepare: func(c *cluster) { c.summary = nil }},
		"lost":                          {prepare: (*cluster).lose, freed: true},
		"lost, with a silent copy":      {prepare: func(c *cluster) { c.lose(); c.silent = io.EOF }},
		"lost, with a live pointer":     {prepare: func(c *cluster) { c.lose(); c.pages[0] = page(true) }, stopped: true},
		"lost, with a later snapshot":   {prepare: func(c *cluster) { c.lose(); c.pages[11] = page(true) }},
		"lost, with an unreadable map":  {prepare: func(c *cluster) { c.lose(); c.pages[0] = nil }},
		"lost, with a damaged pointer":  {prepare: func(c *cluster) { c.lose(); c.pages[0][0] = 1 }},
		"lost, with a snapshot":         {prepare: func(c *cluster) { c.lose(); c.pages[5] = page(true) }},
	} {
		c, collector := newCluster()
		test.prepare(c)
		collector.Round(t.Context(), c.table(), 10)
		if _, why := collector.Status(); c.freed != test.freed || (why != "") != test.stopped {
			t.Errorf("%s: freed is %v, stopped is %q", name, c.freed, why)
		}
	}
}

func TestASecondMemberReadsTheViews(t *testing.T) {
	for name, test := range map[string]struct {
		view  blockstore.View
		page  []byte
		freed bool
	}{
		"no pointer":           {view: 5, page: page(false), freed: true},
		"live pointer":         {page: page(true)},
		"snapshot":             {view: 5, page: page(true)},
		"unreadable live view": {},
		"unreadable snapshot":  {view: 5},
	} {
		c, collector := newCluster()
		c.second, _ = newCluster()
		c.second.pages[test.view] = test.page
		collector.Round(t.Context(), c.table(), 10)
		if c.freed != test.freed || collector.Stalled() == test.freed {
			t.Errorf("%s: freed is %v, stalled is %v", name, c.freed, collector.Stalled())
		}
	}
}

func TestAHeldSlotWaitsForItsSnapshot(t *testing.T) {
	c, collector := newCluster()
	c.pages[4], c.pages[5] = page(true), page(true)
	for i, v := range []blockstore.View{5, 4} {
		for range 3 {
			collector.Round(t.Context(), c.table(), 10)
		}
		if held, _ := collector.Status(); held != 3 || c.reads != i+1 || c.freed {
			t.Fatalf("%d blocks are held after %d summaries; freed is %v", held, c.reads, c.freed)
		}
		delete(c.pages, v)
	}
	if collector.Round(t.Context(), c.table(), 10); !c.freed {
		t.Error("the slot outlives its snapshots")
	}
}

func TestSparseSegmentsOfAHalfFullTable(t *testing.T) {
	c, collector := newCluster()
	c.segment.Closed, c.segment.Dropped = true, ""
	tab := c.table()
	if owners, _ := collector.Sparse(t.Context(), tab, 0); len(owners) > 0 {
		t.Error("a small table has pieces rewritten")
	}
	tab.Segments = append(tab.Segments,
		slices.Repeat([]*table.Segment{{ID: 2, Slots: 8, Next: 8}}, table.SegmentsMax/2)...)
	if owners, _ := collector.Sparse(t.Context(), tab, 0); !slices.Equal(owners, []slot.Owner{dropped.Owner}) ||
		c.reads != 1 {
		t.Errorf("got %v from %d summaries", owners, c.reads)
	}
}

func TestRunsNameTheOldestAndTheNewestHolder(t *testing.T) {
	const snapshots = 7
	for oldest := blockstore.View(1); oldest <= snapshots; oldest++ {
		for newest := oldest; newest <= snapshots; newest++ {
			c, collector := newCluster()
			for v := blockstore.View(1); v <= snapshots; v++ {
				c.pages[v] = page(oldest <= v && v <= newest)
			}
			collector.Round(t.Context(), c.table(), 10)
			want := map[[2]blockstore.View]uint64{{oldest, newest}: 3}
			if got := collector.Runs(); !maps.Equal(got, want) || collector.Stalled() {
				t.Errorf("got %v, want %v; stalled is %t", got, want, collector.Stalled())
			}
		}
	}
}

func TestASilentDiskStallsTheCollector(t *testing.T) {
	c, collector := newCluster()
	c.silent = io.EOF
	collector.Round(t.Context(), c.table(), 10)
	if !collector.Stalled() {
		t.Error("the collector does not report the wait")
	}
}

func TestASnapshotWithADamagedMapHoldsLostSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, collector := newCluster()
		c.lose()
		c.pages[5] = page(false)
		c.pages[5][0] = 1
		for range 3 {
			collector.Round(t.Context(), c.table(), 10)
			time.Sleep(retryAfter)
		}
		if c.freed || c.reads != 1 || collector.Stalled() {
			t.Errorf("after %d summaries, freed is %t and stalled is %t", c.reads, c.freed, collector.Stalled())
		}
		delete(c.pages, 5)
		if collector.Round(t.Context(), c.table(), 10); !c.freed {
			t.Error("the slot outlives the snapshot")
		}
	})
}
