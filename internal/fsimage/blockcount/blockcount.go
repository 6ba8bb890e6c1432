// Package blockcount counts the blocks of a file's data, by its inode. No count wraps around if the inode is damaged.
package blockcount

import "dfs/fs/layout"

// For returns the number of blocks that hold so many bytes.
func For(bytes uint64) uint64 { return (bytes + layout.BlockSize - 1) / layout.BlockSize }

// Data returns the blocks of data in the store and in the pool. It leaves out map pages and extended attributes.
func Data(in *layout.Inode) uint64 {
	blocks := in.Blocks - min(in.Blocks, in.MapPages)
	in.XattrBlocks(func(_, count uint64) { blocks -= min(blocks, count) })
	return blocks
}

// Stored returns the blocks of data in the store.
func Stored(in *layout.Inode) uint64 {
	blocks := Data(in)
	return blocks - min(blocks, in.Pooled)
}
