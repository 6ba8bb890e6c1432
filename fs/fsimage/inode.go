package fsimage

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// Inodes returns the given inodes, with nil for a free one.
func (im Image) Inodes(ctx context.Context, inos []uint64) ([]*layout.Inode, error) {
	inodes := make([]*layout.Inode, 0, len(inos))
	for batch := range slices.Chunk(inos, readBlocksMax) {
		spans := make([]wal.Span, len(batch))
		for i, ino := range batch {
			a := layout.InodeAddr(ino)
			spans[i] = wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}
		}
		blocks, err := im.Read(ctx, spans)
		if err != nil {
			return nil, err
		}
		for i, ino := range batch {
			in, err := layout.DecodeInode(ino, blocks[i])
			if err != nil && !errors.Is(err, errors.KindNotExist) {
				return nil, asDamage(err)
			}
			inodes = append(inodes, in)
		}
	}
	return inodes, nil
}

// Inode returns one inode. The result is nil for a free inode, and after an error.
func (im Image) Inode(ctx context.Context, ino uint64) (*layout.Inode, error) {
	return only(im.Inodes(ctx, []uint64{ino}))
}

func only(inodes []*layout.Inode, err error) (*layout.Inode, error) {
	if err != nil {
		return nil, err
	}
	return inodes[0], nil
}

// Root returns the root directory. Without one it returns nil and ifAbsent, which may be nil.
func (im Image) Root(ctx context.Context, ifAbsent error) (*layout.Inode, error) {
	root, err := im.Inode(ctx, layout.RootIno)
	if root == nil {
		return nil, cmp.Or(err, ifAbsent)
	}
	if !root.IsDir() {
		return nil, errors.New(errors.KindCorrupt, "the root is not a directory")
	}
	return root, nil
}

// Readlink returns the target of a symbolic link.
func (im Image) Readlink(ctx context.Context, in *layout.Inode) (string, error) {
	if IsInline(in) {
		return string(in.Inline), nil
	}
	block, err := im.Blocks(ctx, in).Get(0)
	if err != nil {
		return "", err
	}
	return string(block[:in.Size]), nil
}

// Xattr is an extended attribute.
type Xattr struct {
	Name  string
	Value []byte
}

// Xattrs yields each extended attribute. One whose value cannot be read comes with its name and the error.
func (im Image) Xattrs(ctx context.Context, in *layout.Inode) iter.Seq2[Xattr, error] {
	return func(yield func(Xattr, error) bool) {
		for _, name := range in.XattrNames() {
			value, err := in.XattrGet(im.Blocks(ctx, in), name)
			if !yield(Xattr{name, value}, err) {
				return
			}
		}
	}
}

// IsInline reports whether the inode itself holds the contents.
func IsInline(in *layout.Inode) bool { return in.Flags&layout.FlagInline != 0 }

// BlocksFor returns the number of blocks that hold so many bytes.
func BlocksFor(bytes uint64) uint64 { return (bytes + layout.BlockSize - 1) / layout.BlockSize }

// DataBlocks returns the blocks of data in the store and in the pool. It leaves out map pages and extended attributes.
// The count does not wrap around if the inode is damaged.
func DataBlocks(in *layout.Inode) uint64 {
	blocks := in.Blocks - min(in.Blocks, in.MapPages)
	in.XattrBlocks(func(_, count uint64) { blocks -= min(blocks, count) })
	return blocks
}

// StoredBlocks returns the blocks of data in the store.
func StoredBlocks(in *layout.Inode) uint64 {
	blocks := DataBlocks(in)
	return blocks - min(blocks, in.Pooled)
}
