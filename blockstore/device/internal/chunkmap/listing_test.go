package chunkmap

import (
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/wal"
)

func setVDisks(d *Delta, first, end uint64, e Entry) *Delta {
	for vdisk := first; vdisk < end; vdisk++ {
		d.Set(blockstore.ChunkID{VDisk: vdisk}, e)
	}
	return d
}

// mapWithChanges has committed the vdisks below 100, removed 20 to 59, and added 100 to 4999.
func mapWithChanges(t *testing.T) *Map {
	table, err := OpenTable(filepath.Join(t.TempDir(), FileName), &State{}, true)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = table.Close() })
	present := Entry{Win: window.MakeID(window.Small, 1), Present: geom.SlotRange(0, 1)}
	if err := table.Commit(setVDisks(NewDelta(), 0, 100, present), State{}); err != nil {
		t.Fatal(err)
	}
	return &Map{Table: table,
		delta:  setVDisks(NewDelta(), 20, 60, Entry{Win: window.None}),
		frozen: setVDisks(NewDelta(), 100, 5000, present)}
}

func TestListFillsItsPage(t *testing.T) {
	m := mapWithChanges(t)
	for _, hi := range []uint64{10, 30, 65, 105} {
		for lo := uint64(0); lo < hi; lo += 5 {
			var got, want []uint64
			for vdisk := lo; vdisk <= hi && len(want) < 16; vdisk++ {
				if vdisk < 20 || vdisk >= 60 {
					want = append(want, vdisk)
				}
			}
			page, err := m.list(blockstore.ChunkID{VDisk: lo}, blockstore.ChunkID{VDisk: hi}, 16)
			for _, l := range page {
				got = append(got, l.ID.VDisk)
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("vdisks %d to %d: got %v, %v; want %v", lo, hi, got, err, want)
			}
		}
	}
}

func TestChangesCopiesNoUnchangedChunks(t *testing.T) {
	m := mapWithChanges(t)
	if err := m.Table.Commit(m.frozen, State{}); err != nil {
		t.Fatal(err)
	}
	m.frozen = nil
	m.SetSnapshots(&SnapshotSet{Views: []blockstore.View{7}})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	page, next, err := m.Changes(7, blockstore.Live, nil, 5000)
	runtime.ReadMemStats(&after)
	if err != nil || len(page) != 0 || next != nil {
		t.Fatalf("%d changes, and more after %v: %v", len(page), next, err)
	}
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 64<<10 {
		t.Errorf("the search has allocated %d bytes", allocated)
	}
}

func TestListCopiesNoChangesBeyondItsPage(t *testing.T) {
	m := mapWithChanges(t)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	page, err := m.ListAfter(nil, 16)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || len(page) != 16 || allocated > 64<<10 {
		t.Errorf("a page of %d chunks has allocated %d bytes: %v", len(page), allocated, err)
	}
}

// The mover asks for every small file. This map has neither a cache nor windows, so it cannot load a chunk.
func TestPresenceLoadsNoChunk(t *testing.T) {
	m := mapWithChanges(t)
	m.SetSnapshots(&SnapshotSet{})
	for vdisk, want := range map[uint64]byte{10: 1, 30: 0, 200: 1} {
		present := []byte{0}
		err := m.Presence(blockstore.Live, wal.Span{VDisk: vdisk, Count: 8}, present)
		if err != nil || present[0] != want {
			t.Errorf("vdisk %d: got %b, %v; want %b", vdisk, present[0], err, want)
		}
	}
}
