package salvage

import (
	"context"
	"iter"
	"os"
	"strconv"
	"syscall"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/pool/slot"
	"dfs/recovery/salvage/source"
)

const (
	withoutStore = "without a store, files have no names or attributes, their sizes are rounded up to 4 KiB or cut " +
		"short, and they may mix versions; removed files may be among them, and small files are not"
	causeGap      = "no slot has these blocks: they were holes, or in the store, or on other disks"
	causeVersions = "the disks have several versions of some pieces, and the newest one is a guess"
)

// preparePool is prepareTree for a run without a store.
func (c *copier) preparePool(_ context.Context, src *source.Source, _ Options) (origin, walk, error) {
	c.single = newSingle(fsimage.Image{}, c.tally)
	c.tally.report.ByInode = true
	c.tally.warnf(withoutStore)
	return origin{Disks: diskIDs(src.Pool)}, func(ctx context.Context, emit func(step) error) error {
		if _, err := c.dest.enterByInode(); err != nil {
			return err
		}
		return c.copyPooled(ctx, src.Pool, emit, func(*source.PooledFile) bool { return true })
	}, nil
}

func diskIDs(pool *source.Pool) (ids []string) {
	for _, label := range pool.Labels() {
		ids = append(ids, label.ID.String())
	}
	return ids
}

func (c *copier) copyPooled(ctx context.Context, pool *source.Pool, emit func(step) error,
	isDue func(*source.PooledFile) bool,
) error {
	files, err := pool.Inventory(ctx)
	if err != nil {
		return err
	}
	for pooled := range files {
		if !isDue(pooled) {
			continue
		}
		dir, err := c.dest.enterByInode()
		if err != nil {
			return err
		}
		if err := emit(c.pooledFile(dir, pooled).step()); err != nil {
			return err
		}
	}
	return nil
}

func (c *copier) pooledFile(dir *directory, pooled *source.PooledFile) *file {
	name := strconv.FormatUint(pooled.Ino, 10)
	if !c.dest.dryRun {
		name += extensionOf(pooled.FirstBlock(c.slots))
	}
	began := layout.TimeOf(c.dest.Began)
	f := &file{copier: c, at: place{dir, name}, inode: &layout.Inode{Ino: pooled.Ino, Mode: syscall.S_IFREG | 0o600,
		UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), Size: pooled.Size, Atime: began, Mtime: began}}
	if pooled.HasVersions {
		f.loss = Loss{State: Uncertain, Reason: causeVersions}
	}
	f.pieces = func() iter.Seq[source.Piece] { return withGaps(f, pooled.Pieces(c.slots)) }
	return f
}

// withGaps counts as lost what no slot has, because nothing says that it was a hole.
func withGaps(f *file, pieces iter.Seq[source.Piece]) iter.Seq[source.Piece] {
	return func(yield func(source.Piece) bool) {
		var next uint64
		_, hasEarlier := f.earlierPartial()
		for p := range pieces {
			for ; hasEarlier && next < p.Number; next++ { // the earlier copy may have that piece
				if !yield(source.Piece{Number: next, Bytes: new([slot.PieceBytes]byte), Lost: slot.Full, Cause: causeGap}) {
					return
				}
			}
			if p.Number > next { // in one step, because a sparse file's gap may be huge
				f.lose(Range{next * slot.PieceBytes, (p.Number - next) * slot.PieceBytes}, causeGap)
			}
			next = p.Number + 1
			if p.Lost == 0 {
				p.Cause = causeGap
			}
			p.Lost = ^p.Good
			if !yield(p) {
				return
			}
		}
	}
}
