package fsimage

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const (
	// cachedBucketsMax is the size up to which a directory is read in large pieces and kept during a listing.
	cachedBucketsMax = 4096
	// sortedEntriesMax bounds the names that ByInode keeps in memory.
	sortedEntriesMax = 1 << 16
)

// Dir opens a directory for reading, one block at a time.
func (im Image) Dir(ctx context.Context, dir *layout.Inode) *layout.Dir {
	return layout.OpenDir(dir, im.Blocks(ctx, dir))
}

// Listing calls f for the entries of a directory, without "." and "..". The first error of f ends it.
type Listing func(f func(layout.Entry) error) error

// List returns a listing that fails at the first damaged block. It yields the entries before that.
func (im Image) List(ctx context.Context, dir *layout.Inode) Listing {
	const cookieOfDotDot = 2
	return func(f func(layout.Entry) error) (stop error) {
		err := layout.OpenDir(dir, im.buckets(ctx, dir)).Iterate(cookieOfDotDot, func(e layout.Entry) bool {
			stop = f(e)
			return stop == nil
		})
		return cmp.Or(stop, asDamage(err))
	}
}

// buckets is Blocks with a cache, because a listing visits the buckets out of order. It reads many buckets at once.
func (im Image) buckets(ctx context.Context, dir *layout.Inode) layout.Blocks {
	runs := map[uint64][]byte{} // by their first block
	return readOnly(func(block uint64) (_ []byte, err error) {
		if dir.Dir.Buckets > cachedBucketsMax || block >= dir.Dir.Buckets {
			return im.Blocks(ctx, dir).Get(block)
		}
		first := block - block%readBlocksMax
		if runs[first] == nil {
			run := wal.Span{VDisk: dir.Ino, Block: first, Count: min(readBlocksMax, dir.Dir.Buckets-first)}
			if runs[first], err = im.ReadSpan(ctx, run); err != nil {
				return nil, err
			}
		}
		return runs[first][(block-first)*wal.BlockSize:][:wal.BlockSize], nil
	})
}

// ListPastDamage returns a listing of all entries that can be read. onDamage gets a sentence for each problem.
func (im Image) ListPastDamage(ctx context.Context, dir *layout.Inode, onDamage func(problem string)) Listing {
	return func(f func(layout.Entry) error) (stop error) {
		err := im.Dir(ctx, dir).Check(onDamage, func(e layout.Entry) {
			if stop == nil {
				stop = f(e)
			}
		})
		return cmp.Or(stop, err)
	}
}

// Readable calls f for the entries that the listing yields, and ignores its error.
func (list Listing) Readable(f func(layout.Entry)) {
	_ = list(func(e layout.Entry) error {
		f(e)
		return nil
	})
}

// ByInode runs the listing in batches that are sorted by inode number. That is the order of a backup's blocks, and
// roughly that of a store's.
func (list Listing) ByInode(f func(layout.Entry) error) error {
	var batch []layout.Entry
	flush := func() (err error) {
		slices.SortStableFunc(batch, func(a, b layout.Entry) int { return cmp.Compare(a.Ino, b.Ino) })
		for i := 0; i < len(batch) && err == nil; i++ {
			err = f(batch[i])
		}
		batch = batch[:0]
		return err
	}
	err := list(func(e layout.Entry) error {
		batch = append(batch, e)
		if len(batch) < sortedEntriesMax {
			return nil
		}
		return flush()
	})
	return cmp.Or(flush(), err)
}

// Children returns the inodes of some entries of dir.
func (im Image) Children(ctx context.Context, dir *layout.Inode, entries []layout.Entry) ([]*layout.Inode, error) {
	inos := make([]uint64, len(entries))
	for i, e := range entries {
		if e.Name == "" || e.Name == "." || e.Name == ".." || strings.ContainsAny(e.Name, "/\x00") {
			return nil, errors.New(errors.KindCorrupt, "directory %d has the invalid name %q", dir.Ino, e.Name)
		}
		inos[i] = e.Ino
	}
	inodes, err := im.Inodes(ctx, inos)
	for i, in := range inodes {
		switch e := entries[i]; {
		case in == nil:
			return nil, errors.New(errors.KindCorrupt, "name %q leads to the free inode %d", e.Name, e.Ino)
		case in.Mode&syscall.S_IFMT != e.Type, in.IsDir() && (in.Parent != dir.Ino || in.Ino == layout.RootIno):
			return nil, errors.New(errors.KindCorrupt, "name %q leads to inode %d, which does not belong there", e.Name, e.Ino)
		}
	}
	return inodes, err
}

// Child is Children for one entry.
func (im Image) Child(ctx context.Context, dir *layout.Inode, e layout.Entry) (*layout.Inode, error) {
	return only(im.Children(ctx, dir, []layout.Entry{e}))
}
