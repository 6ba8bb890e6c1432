package rescue

import (
	"bytes"
	"syscall"
	"testing"

	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/wal"
)

// TestCopyOutWhileTheLogSends lets a block become durable and leave the cache just after copyOut has begun.
func TestCopyOutWhileTheLogSends(t *testing.T) {
	const ino = 7
	var durable wal.Gen
	cache := blockcache.New(8, func() wal.Gen { return durable })
	defer cache.Close()
	h := &history{}
	old := &layout.Inode{Ino: ino, Mode: syscall.S_IFREG, Nlink: 1}
	for block := range uint64(2) {
		grown, gen := *old, wal.Gen(block+1)
		grown.Size += blockSize
		cache.Put(wal.Addr{VDisk: ino, Block: block}, bytes.Repeat([]byte("x"), blockSize), gen, false)
		h.add(gen, Change{Old: old, New: &grown, Modifies: true})
		old = &grown
	}
	f := copyOut(h, cache, func() wal.Gen {
		seen := durable
		durable = 1
		cache.Evict(wal.Addr{VDisk: ino}, 1)
		return seen
	}, new(int64))
	if len(f.parts) != 2 || !f.needs(span{0, blockSize}) {
		t.Errorf("the first block has become a hole: the copy has %d parts", len(f.parts))
	}
}
