package source

import (
	"context"
	"math"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/wal"
)

// View is the live file system, or a snapshot. It is safe for concurrent use.
type View struct {
	fsimage.Image
	blocks blockstore.ViewReader
}

// At returns a view that the state has.
func (s *Store) At(v blockstore.View) *View {
	blocks := s.device.At(v)
	return &View{Image: fsimage.OfDevice(blocks.Read), blocks: blocks}
}

// CheckSuperblock fails for a file system that no mount would accept.
func (v *View) CheckSuperblock(ctx context.Context) error {
	block, err := v.ReadSpan(ctx, wal.Span{VDisk: layout.SuperVDisk, Count: 1})
	if err == nil {
		_, err = layout.DecodeSuper(block)
	}
	return err
}

// EachInode calls f with the numbers that are in use, in order. It leaves out those of a damaged chunk.
func (v *View) EachInode(end uint64, f func(ino uint64) error) error {
	const inodesAtOnce = 1 << 12
	present := make([]byte, inodesAtOnce/8)
	for table := layout.InodeAddr(0).VDisk; table <= layout.InodeAddr(end).VDisk; table++ {
		for span := (wal.Span{VDisk: table, Count: inodesAtOnce}); ; span.Block += span.Count {
			var err error
			if span.Block, err = v.blocks.SkipAbsent(table, span.Block); err != nil {
				return err
			} else if span.Block == math.MaxUint64 {
				break
			}
			if err := v.blocks.Presence(span, present); err != nil {
				return err
			}
			for _, ino := range logical.InodesIn(span, present) {
				if err := f(ino); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
