package contents

import (
	"context"
	"slices"

	"dfs/blockstore/damage"
	"dfs/fs/internal/correction"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// Inventory describes f's vdisk from the store alone, whatever the inode says. No record that changes f may be pending.
func (f *File) Inventory(ctx context.Context) (disk correction.VDisk, err error) {
	if err := f.eachStored(ctx, f.span(0, wal.BlocksMax), disk.Present.Add); err != nil {
		return disk, err
	}
	var unused Changes
	m, err := unused.clearDamage(ctx, f)
	disk.Pooled, disk.PooledEnd = m.pooled, m.end
	var run [][]byte
	var runFirst uint64
	disk.Read = func(block uint64) (_ []byte, err error) {
		if first := block - block%ReadRun; run == nil || first != runFirst {
			if run, err = f.readAroundDamage(ctx, first, ReadRun); err != nil {
				return nil, err
			}
			runFirst = first
		}
		return run[block-runFirst], nil
	}
	return disk, err
}

// readAroundDamage returns zeros for each block without a good copy.
func (f *File) readAroundDamage(ctx context.Context, first, count uint64) ([][]byte, error) {
	ctx = damage.Report(ctx)
	blocks := slices.Collect(slices.Chunk(make([]byte, count*blockSize), blockSize))
	err := f.ss.ReadInto(ctx, f.ino, []wal.Span{f.span(first, first+count)}, blocks)
	if err == nil {
		return blocks, nil
	} else if !errors.Is(err, errors.KindCorrupt) {
		return nil, err
	}
	for i := range count {
		err := f.ss.ReadInto(ctx, f.ino, []wal.Span{f.span(first+i, first+i+1)}, blocks[i:i+1])
		if errors.Is(err, errors.KindCorrupt) {
			clear(blocks[i])
		} else if err != nil {
			return nil, err
		}
	}
	return blocks, nil
}
