package fsimage

import "dfs/wal"

// Kind is what an extent says about its blocks.
type Kind uint8

// The kinds of extent. Backups store these numbers.
const (
	Data Kind = iota + 1 // the blocks are present and have the given bytes
	Zero                 // the blocks are present and hold zeros
	Trim                 // the blocks are absent
)

// Extent is a run of blocks of one kind.
type Extent struct {
	Kind Kind
	wal.Span
	Data []byte // nil unless Kind is Data
}

// First returns the address of the first block.
func (e Extent) First() wal.Addr { return wal.Addr{VDisk: e.VDisk, Block: e.Block} }

// Last returns the address of the last block.
func (e Extent) Last() wal.Addr { return wal.Addr{VDisk: e.VDisk, Block: e.Block + e.Count - 1} }

// Slice returns count blocks of e, starting skip blocks into it.
func (e Extent) Slice(skip, count uint64) Extent {
	e.Block, e.Count = e.Block+skip, count
	if e.Data != nil {
		e.Data = e.Data[skip*wal.BlockSize : (skip+count)*wal.BlockSize]
	}
	return e
}
