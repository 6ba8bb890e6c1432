package chunkmap

import (
	"path/filepath"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
)

func TestNewVDisksShareOneSearch(t *testing.T) {
	m, err := OpenTable(filepath.Join(t.TempDir(), FileName), &State{}, true)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
	commit := func(vdisk uint64) {
		d := NewDelta()
		d.Set(blockstore.ChunkID{VDisk: vdisk}, Entry{Win: window.MakeID(window.Small, vdisk), Present: geom.SlotRange(0, 1)})
		if err := m.Commit(d, State{}); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(vdisk uint64, want bool) {
		t.Helper()
		if _, found, err := m.Get(blockstore.ChunkID{VDisk: vdisk}); err != nil || found != want {
			t.Fatalf("vdisk %d: found %v, %v", vdisk, found, err)
		}
	}
	commit(10)
	commit(100)
	before := m.db.Stats().TxN
	for vdisk := uint64(11); vdisk < 100; vdisk++ {
		expect(vdisk, false)
	}
	if searches := m.db.Stats().TxN - before; searches != 1 {
		t.Errorf("%d searches for one gap", searches)
	}
	expect(10, true)
	expect(100, true)
	commit(50)
	expect(50, true)

	key := mapKey(blockstore.ChunkID{VDisk: 60})
	_, commits := m.gap.contains(key)
	commit(60)
	m.gap.remember(commits, key, nil) // a search that the commit has overtaken
	expect(60, true)
}
