package fsck

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/wal"
)

func (m *pooledImage) checkPool() *Report {
	tab := &table.Table{Segments: []*table.Segment{m.segment}}
	return m.checkWith(Options{Pool: PoolOptions{Table: tab, ViewIndex: 10, TableIndex: 20, Disks: m}})
}

func TestEveryLostFileIsNamed(t *testing.T) {
	const photos, firstIno = 1200, 10_000
	m := newPooledImage(t)
	for i := range photos {
		ino, page := uint64(firstIno+i), make([]byte, slot.BlockSize)
		m.file(inoSub, ino, fmt.Sprint("photo ", i), syscall.S_IFREG, 1<<20)
		filemap.Set(page, slot.Owner{Ino: ino}, filemap.Pointer{Segment: 1, Slot: 2 + i, Stored: 2, Mask: 0b110})
		m.blocks[layout.DataAddr(ino, filemap.Base)] = page
		m.change(ino, func(in *layout.Inode) { in.Flags, in.MapPages, in.Pooled, in.Blocks = layout.FlagMapped, 1, 2, 3 })
		m.segment.Next++
		m.segment.LiveBlocks += 2
	}
	r := m.checkPool()
	if len(r.Losses) != photos || r.Dropped == 0 {
		t.Fatalf("%d losses, and %d dropped problems", len(r.Losses), r.Dropped)
	}
	for i, l := range r.Losses {
		blocks := []wal.Span{{VDisk: l.Ino, Block: 1, Count: 2}}
		if l.Kind != LostData || l.Path != fmt.Sprint("/sub/photo ", i) || !slices.Equal(l.Blocks, blocks) {
			t.Fatalf("loss %d: %v, blocks %v", i, l, l.Blocks)
		}
	}
}

// The status counts such a file's pieces as lost, so the list must not be empty.
func TestAReadableFileOnItsLastShardIsNamed(t *testing.T) {
	m := newPooledImage(t)
	m.stripe()
	m.segment.Copies = m.segment.Copies[:1]
	m.rotten = 0
	if r := m.checkPool(); !r.Clean() || len(r.Losses) != 1 || r.Losses[0].Kind != LastShards {
		t.Errorf("problems %v, losses %v", r.Problems, r.Losses)
	} else if len(r.Losses[0].Blocks) == 0 {
		t.Error("the loss does not say which blocks need a new slot")
	}
}

func TestTheListOfZeroedFiles(t *testing.T) {
	const inoHome, inoList = 10_000, 10_001
	for name, c := range map[string]struct {
		block    uint64 // of the film
		owner    uint32
		dirOwner uint32
		length   uint64 // of the list, if it is cut
		want     Kind
	}{
		"a hole":             {block: 5, want: ZeroedData},
		"allocated zeros":    {block: 9, want: ZeroedData},
		"in the store":       {block: 64},
		"in the pool":        {block: 65},
		"beyond the end":     {block: 256},
		"a user's list":      {block: 5, owner: 1234, want: BadList},
		"a user's file":      {block: 5, owner: 1234, length: 15},
		"a user's directory": {block: 5, dirOwner: 1234, want: BadList},
		"a damaged list":     {block: 5, length: 15, want: BadList},
	} {
		m := newPooledImage(t)
		list, err := zeroed.List{inoPooled: {Blocks: []wal.Span{{Block: c.block, Count: 1}}}}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if c.length > 0 {
			list = list[:c.length]
		}
		m.mkdir(layout.RootIno, inoHome, zeroed.Dir)
		m.file(inoHome, inoList, zeroed.Name, syscall.S_IFREG, uint64(len(list)), 0)
		m.blocks[layout.DataAddr(inoList, 0)] = append(list, make([]byte, slot.BlockSize-len(list))...)
		m.change(inoList, func(in *layout.Inode) { in.UID = c.owner })
		m.change(inoHome, func(in *layout.Inode) { in.UID = c.dirOwner })
		r, got := m.checkPool(), Kind("")
		for _, l := range r.Losses {
			got += l.Kind
		}
		if !r.Clean() || got != c.want {
			t.Errorf("%s: problems %v, losses %v", name, r.Problems, r.Losses)
		}
	}
}
