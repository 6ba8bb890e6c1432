package fsck

import (
	"runtime"
	"testing"
)

func TestNodeTableFindsEachNode(t *testing.T) {
	for _, count := range []uint64{0, 1, nodesPerPage, 2*nodesPerPage + 1} {
		var table nodeTable
		for i := range count {
			table.add(node{ino: 2*i + 1})
		}
		seen := uint64(0)
		for n := range table.all {
			if n.ino != 2*seen+1 || table.find(n.ino) != n || table.find(n.ino-1) != nil {
				t.Fatalf("node %d of %d is inode %d, or is not found", seen, count, n.ino)
			}
			seen++
		}
		if seen != count || table.find(2*count+1) != nil {
			t.Errorf("a table of %d nodes yields %d, or has one past its end", count, seen)
		}
	}
}

// The manual promises 80 bytes for each inode.
func TestNodeTableLeavesNoGarbage(t *testing.T) {
	const count = 200_000
	var table nodeTable
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range uint64(count) {
		table.add(node{ino: i})
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / count; each > 80 {
		t.Errorf("%d bytes were allocated for each inode", each)
	}
}
