// Package zeroed keeps the list of the files in which dfs fsck --repair or dfs restore turns lost data into holes.
// Without that list, nothing would tell such a file from a sparse one.
//
// # Contract
//
// The list is an ordinary file that stays in the store, so snapshots and backups have it. Only the holder of the
// maintenance lock replaces it, by a rename. A repair makes the list durable before it zeroes a block.
//
// An entry says which blocks a repair was about to zero. Its file counts as zeroed while it has a name, and one of those
// blocks is a hole. So an entry follows renames, means nothing if its repair never ran, and needs no update when the file
// is removed, replaced or overwritten. An inode number never names another file.
//
// # Format
//
//	magic "dfsZEROD"   version uv   entries   CRC32C u32 of all before it
//	entry: inode, size, mtime s, mtime ns, number of runs, and each run's first block and length, all uv
package zeroed

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"dfs/fs/layout"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
	"dfs/pool/slot"
	"dfs/wal"
)

// Where the list is.
const (
	Dir  = "lost+found"
	Name = "zeroed-files"
	Path = "/" + Dir + "/" + Name
)

const (
	magic, version = "dfsZEROD", 1
	checksumBytes  = 4
	// bytesMax has room for about three million files.
	bytesMax = 64 << 20
)

// List has the entries by inode number.
type List map[uint64]Entry

// Entry describes a file before its first repair, which changes the mtime.
type Entry struct {
	Size   uint64
	Mtime  layout.Time
	Blocks []wal.Span // ascending and apart; they may include blocks that the repair has spared
}

// Add enters blocks of a file.
func (l List) Add(in *layout.Inode, blocks []wal.Span) {
	e, isListed := l[in.Ino]
	if !isListed {
		e = Entry{Size: in.Size, Mtime: in.Mtime}
	}
	all := slices.Concat(e.Blocks, blocks)
	slices.SortFunc(all, func(a, b wal.Span) int { return cmp.Compare(a.Block, b.Block) })
	e.Blocks = nil
	for _, run := range all {
		e.Blocks = appendRun(e.Blocks, run)
	}
	l[in.Ino] = e
}

// Covers reports whether the list has all these blocks of a file.
func (l List) Covers(ino uint64, blocks []wal.Span) bool {
	listed := l[ino].Blocks
	for _, run := range blocks {
		i, _ := slices.BinarySearchFunc(listed, run.Block+run.Count, func(s wal.Span, end uint64) int {
			return cmp.Compare(s.Block+s.Count, end)
		})
		if i == len(listed) || listed[i].Block > run.Block {
			return false
		}
	}
	return true
}

// AppendPiece appends blocks of a piece to the runs of the same file. It joins adjacent ones.
func AppendPiece(runs []wal.Span, owner slot.Owner, blocks slot.Mask) []wal.Span {
	for _, block := range blocks.All() {
		runs = appendRun(runs, wal.Span{VDisk: owner.Ino, Block: owner.Piece*slot.PieceBlocks + uint64(block), Count: 1})
	}
	return runs
}

func appendRun(runs []wal.Span, next wal.Span) []wal.Span {
	if len(runs) > 0 {
		if last := &runs[len(runs)-1]; last.Block <= next.Block && next.Block <= last.Block+last.Count {
			last.Count = max(last.Count, next.Block+next.Count-last.Block)
			return runs
		}
	}
	return append(runs, next)
}

// Encode returns the contents of the list's file. KindTooBig.
func (l List) Encode() ([]byte, error) {
	b := fields.Append([]byte(magic), version)
	for _, ino := range slices.Sorted(maps.Keys(l)) {
		e := l[ino]
		b = fields.Append(b, ino, e.Size, uint64(e.Mtime.Sec), uint64(e.Mtime.Nsec), uint64(len(e.Blocks)))
		for _, run := range e.Blocks {
			b = fields.Append(b, run.Block, run.Count)
		}
	}
	if len(b)+checksumBytes > bytesMax {
		return nil, errors.New(errors.KindTooBig, "the list of %d files exceeds %d MiB; restore or remove some of them first",
			len(l), bytesMax>>20)
	}
	return binary.LittleEndian.AppendUint32(b, crc.Checksum(b)), nil
}

// decode fails with KindForeign, KindTooNew or KindCorrupt.
func decode(b []byte) (List, error) {
	end := len(b) - checksumBytes
	if end <= len(magic) || !bytes.HasPrefix(b, []byte(magic)) {
		return nil, errors.New(errors.KindForeign, "dfs has not written it")
	}
	if binary.LittleEndian.Uint32(b[end:]) != crc.Checksum(b[:end]) {
		return nil, errors.New(errors.KindCorrupt, "its checksum does not fit")
	}
	r := &fields.Reader{Rest: b[len(magic):end]}
	if v := r.Uint(); v > version {
		return nil, errors.New(errors.KindTooNew, "it has format version %d, which needs a newer dfs", v)
	}
	list := List{}
	for r.More() {
		ino := r.UpTo(layout.MaxIno)
		e := Entry{Size: r.Uint(), Mtime: layout.Time{Sec: int64(r.Uint()), Nsec: uint32(r.UpTo(1e9 - 1))}}
		e.Blocks = fields.List(r, bytesMax, func(r *fields.Reader) wal.Span {
			first := r.UpTo(layout.DataBlocksMax)
			return wal.Span{VDisk: ino, Block: first, Count: r.UpTo(layout.DataBlocksMax - first)}
		})
		list[ino] = e
	}
	if r.Bad {
		return nil, errors.New(errors.KindCorrupt, "an entry is invalid")
	}
	return list, nil
}
