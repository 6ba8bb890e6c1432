package chunkmap

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
)

// residentBytes returns how much of the mapped file at path is in the process's memory.
func residentBytes(t *testing.T, path string) uint64 {
	t.Helper()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, mapping, _ := strings.Cut(string(smaps), path)
	_, rss, _ := strings.Cut(mapping, "Rss:")
	var kib uint64
	if _, err := fmt.Sscan(rss, &kib); err != nil {
		t.Fatalf("%s is not mapped: %v", path, err)
	}
	return kib << 10
}

func TestLargeTableDoesNotStayResident(t *testing.T) {
	const chunks, perCommit = 120_000, 20_000
	path := filepath.Join(t.TempDir(), FileName)
	m, err := OpenTable(path, &State{}, true)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
	for first := uint64(0); first < chunks; first += perCommit {
		d := NewDelta()
		for vdisk := first; vdisk < first+perCommit; vdisk++ {
			d.Set(blockstore.ChunkID{VDisk: vdisk}, Entry{Win: window.MakeID(window.Small, vdisk), Present: geom.SlotRange(0, 1)})
		}
		if err := m.Commit(d, State{}); err != nil {
			t.Fatal(err)
		}
	}
	size, err := m.UsedBytes()
	if err != nil {
		t.Fatal(err)
	}
	expectReleased := func(after string) {
		t.Helper()
		if resident := residentBytes(t, path); resident > size*3/4 {
			t.Errorf("after %s, %d of %d bytes are resident", after, resident, size)
		}
	}
	walked := uint64(0)
	err = m.Ascend(blockstore.ChunkID{}, func(id blockstore.ChunkID, e Entry) bool {
		walked++
		return e.Win.Number() == id.VDisk
	})
	if err != nil || walked != chunks {
		t.Fatalf("the walk ends after %d chunks: %v", walked, err)
	}
	expectReleased("a walk")
	for vdisk := uint64(0); vdisk < chunks; vdisk += 10 {
		if e, found, err := m.Get(blockstore.ChunkID{VDisk: vdisk}); err != nil || !found || e.Win.Number() != vdisk {
			t.Fatalf("vdisk %d: %+v, %v, %v", vdisk, e, found, err)
		}
	}
	expectReleased("searches")
}
