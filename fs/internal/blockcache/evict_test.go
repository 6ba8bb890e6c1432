package blockcache

import (
	"testing"

	"dfs/wal"
)

func TestEvictSparesDirtyAndReferencedBlocks(t *testing.T) {
	c := New(16, func() wal.Gen { return 0 })
	defer c.Close()
	block := func(n uint64) wal.Addr { return wal.Addr{VDisk: 1, Block: n} }
	l := NewLoad(false)
	frames := c.Claim(block(0), 2, l)
	c.Loaded(frames, l, nil)
	freed := &frames[0].Data()[0]
	c.Unref(frames[0])
	c.Put(block(2), make([]byte, wal.BlockSize), 1, false)

	c.Evict(block(0), 4)
	c.CheckInvariants()
	if c.Has(block(0)) || !c.Has(block(1)) || !c.Has(block(2)) {
		t.Fatalf("cached: clean %v, referenced %v, dirty %v", c.Has(block(0)), c.Has(block(1)), c.Has(block(2)))
	}
	if next := c.Claim(block(9), 1, NewLoad(false)); &next[0].Data()[0] != freed {
		t.Fatal("the next block does not reuse the freed memory")
	}
}
