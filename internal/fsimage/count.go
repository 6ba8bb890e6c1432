package fsimage

import "dfs/fs/layout"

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
