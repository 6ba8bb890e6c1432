package restore

import (
	"context"

	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/base/flow"
	"dfs/internal/base/parse"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// settler makes the inodes agree with the maps. A backup has its inodes last, so only now is it known which blocks
// belong to directories and to files with the keep flag. Those move to the store.
type settler struct {
	*pooler
	index       uint64        // covers all inodes
	last        *layout.Inode // with the counts of its pages so far
	beyondStore uint64        // pooled blocks, less map pages
	unkept      uint64        // blocks of kept files that stay in the pool
}

// finish completes the inodes after the last backup. It returns how many more blocks the files have than the store.
func (w *pooler) finish(ctx context.Context, report flow.Reporter) (uint64, error) {
	if err := w.slots.stock.EndAll(); err != nil {
		return 0, err
	}
	s := settler{pooler: w, index: w.Store.LastIndex()}
	err := w.eachPages(ctx, func(pages []*logical.Page) error {
		inos := make([]uint64, len(pages))
		for i, page := range pages {
			inos[i] = page.VDisk
		}
		return logical.EachInode(ctx, w.Store, s.index, inos, func(i int, stored *layout.Inode) error {
			return s.settle(ctx, pages[i], stored)
		})
	})
	if s.unkept > 0 {
		report.Noticef("%s of files with the keep flag are in the pool, because the store is too small; "+
			"once it has room, run dfs pool keep on them again", parse.SizeText(s.unkept*wal.BlockSize))
	}
	return s.beyondStore, err
}

func (s *settler) settle(ctx context.Context, page *logical.Page, stored *layout.Inode) error {
	if s.last == nil || s.last.Ino != page.VDisk {
		if stored == nil || !stored.IsRegular() { // damage is restored as it was, for fsck to see
			return s.unpool(ctx, page)
		}
		s.last = stored
	}
	in, pooled := s.last, page.Pooled()
	if in.Flags&layout.FlagKeep != 0 {
		if s.capacity == 0 || s.used+pooled <= s.capacity/5*4 { // the part that large files may fill
			return s.unpool(ctx, page)
		}
		s.unkept += pooled
	}
	s.beyondStore += pooled - 1
	in.Flags |= layout.FlagMapped
	in.Pooled += pooled
	in.MapPages++
	in.Blocks++
	s.op.Reset()
	s.op.Write(layout.InodeAddr(in.Ino), 0, in.Encode())
	return s.commit(ctx)
}

// unpool moves the blocks of one map page to the store.
func (s *settler) unpool(ctx context.Context, page *logical.Page) error {
	for first := 0; first < filemap.PerPage; first += rewritesAtOnce {
		var reads []slot.Data
		pieces := make([]piece, rewritesAtOnce)
		for i := range pieces {
			pieces[i].Owner = page.Owner(first + i)
			reads = pieces[i].absorb(page.Pointers[first+i], reads)
		}
		err := s.get(ctx, reads)
		for i := 0; i < len(pieces) && err == nil; i++ {
			err = s.toStore(ctx, page, &pieces[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}
