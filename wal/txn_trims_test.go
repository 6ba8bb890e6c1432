package wal

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestRemovedDirectoryLeavesOnlyTrims(t *testing.T) {
	const inodes, files = 1, 100
	x, dir, parent := newTxn(), Addr{inodes, 10}, Addr{inodes, 9}
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(files) {
		commitTo(x, func(op *Op) {
			op.Write(dir, uint32(20*i), fill(20, 1))
			op.Trim(Span{VDisk: inodes, Block: dir.Block + 1 + uint64(i), Count: 1})
		})
	}
	var rmdir Op
	rmdir.Write(parent, 0, fill(20, 2))
	rmdir.Trim(Span{VDisk: inodes, Block: dir.Block, Count: 1})
	if x.conflicts(&rmdir) {
		t.Fatal("removing the directory needs a new record")
	}
	x.add(&rmdir)
	s := x.seal(1)
	encoded, _ := s.finish()
	rec := decode(t, encoded)
	if want := []Span{{VDisk: inodes, Block: dir.Block, Count: 1 + files}}; !slices.Equal(rec.Trims, want) {
		t.Errorf("trims %v, want %v", rec.Trims, want)
	}
	if len(rec.Ranges) != 1 || rec.Ranges[0].Addr != parent {
		t.Errorf("the record has %d ranges, want only that of the parent", len(rec.Ranges))
	}
}
