package archive

import (
	"slices"

	"dfs/fs/layout"
	"dfs/internal/vocab/leaveout"
	"dfs/wal"
)

// LeftOutMax bounds the files that one backup leaves out.
const LeftOutMax = 4_000_000

// LeftOut has the regular files whose contents a backup lacks on purpose. It has their inodes, names and attributes.
type LeftOut struct {
	Inodes []uint64 // ascending
	Blocks uint64   // of their contents
}

// Has reports whether a file is left out.
func (l LeftOut) Has(ino uint64) bool {
	_, found := slices.BinarySearch(l.Inodes, ino)
	return found
}

// Lacks reports whether a span begins in the contents of a file that is left out.
func (l LeftOut) Lacks(s wal.Span) bool { return s.Block < layout.DataBlocksMax && l.Has(s.VDisk) }

// Totals counts the files and their bytes, without holes.
func (l LeftOut) Totals() leaveout.Totals {
	return leaveout.Totals{Files: uint64(len(l.Inodes)), Bytes: l.Blocks * wal.BlockSize}
}

// Kept returns how many blocks of its snapshot the backup has.
func (l LeftOut) Kept(h Header) uint64 { return h.UsedBlocks - min(h.UsedBlocks, l.Blocks) }
