package contents

import (
	"bytes"
	"testing"

	"dfs/fs/internal/blockcache"
	"dfs/fs/layout"
	"dfs/pool"
	"dfs/wal"
)

// The File has no Session, so a read of the store would panic.
func TestOfferCachesOnlyContents(t *testing.T) {
	cache := blockcache.New(8, func() wal.Gen { return 0 })
	defer cache.Close()
	var f File
	f.Init(nil, cache, layout.FirstIno)
	block := func(i int, frame []byte) { copy(frame, bytes.Repeat([]byte{'a' + byte(i)}, blockSize)) }

	f.Offer(&layout.Inode{Flags: layout.FlagInline, Blocks: 1}, 0, 2, block)
	if f.Cached(0) {
		t.Fatal("a block of the vdisk was cached for a file whose contents are elsewhere")
	}

	in := &layout.Inode{Blocks: 2, Size: 2 * blockSize}
	f.Offer(in, 0, 3, block)
	if f.Cached(2) {
		t.Error("a block beyond the end was cached")
	}
	got := make([]byte, 2)
	if _, err := f.ReadAt(t.Context(), in, got, blockSize-1, pool.Random); err != nil || string(got) != "ab" {
		t.Fatalf("read %q across the offered blocks: %v", got, err)
	}
	if pinned := cache.Pinned(); len(pinned) > 0 {
		t.Errorf("frames are still referenced: %v", pinned)
	}
}
