package format

import (
	"math"

	"dfs/backup/archive"
	"dfs/internal/base/crc"
	"dfs/internal/base/fields"
	"dfs/wal"
)

const (
	partEntriesMax = 1 << 14
	frameBytesMax  = 2 << 20
)

// Frame locates the payload of a frame.
type Frame struct {
	Pack           ID
	Offset, Length uint32
	Sum            uint32 // CRC32C of the payload
	Blocks         uint16 // that the frame holds, current or not
	Twice          bool   // the frame holds metadata, so its pack has two copies
}

// Stored describes the frame's pack.
func (f Frame) Stored() Stored { return Stored{Name: Name{Kind: KindPack, ID: f.Pack}, Twice: f.Twice} }

// PayloadIn returns the frame's bytes in its pack, or nil unless they are intact.
func (f Frame) PayloadIn(pack []byte) []byte {
	end := int64(f.Offset) + int64(f.Length)
	if end > int64(len(pack)) || crc.Checksum(pack[f.Offset:end]) != f.Sum {
		return nil
	}
	return pack[f.Offset:end]
}

// Entry maps a run of present blocks to the frame that holds them.
type Entry struct {
	wal.Span
	Frame Frame // the zero Frame if the blocks hold zeros
}

// Zeros reports whether the blocks hold zeros, and so have no frame.
func (e Entry) Zeros() bool { return e.Frame.Pack == 0 }

// First returns the address of the first block.
func (e Entry) First() wal.Addr { return wal.Addr{VDisk: e.VDisk, Block: e.Block} }

// End returns the address after the last block.
func (e Entry) End() wal.Addr { return wal.Addr{VDisk: e.VDisk, Block: e.Block + e.Count} }

// EncodePart returns an index part and its description for the root. The entries ascend, and there is at least one.
//
//	frames:  each with pack, offset, length, checksum, blocks, twice
//	entries: each with vdisk, block, count, and its frame's position from 1 on, or 0 for zeros
//
// An entry's vdisk is relative to the previous entry's. In the same vdisk, its block is relative to that entry's end.
func EncodePart(id ID, entries []Entry) (Part, []byte) {
	p := Part{ID: id, First: entries[0].First(), Entries: len(entries)}
	b := Seal(p.Stored().Name, appendEntries(Begin(nil), entries))
	p.Size, p.Uses = int64(len(b)), UsesOf(entries)
	return p, b
}

// UsesOf adds up the entries' parts of their frames.
func UsesOf(entries []Entry) (uses []Use) {
	positions := map[ID]int{}
	for _, e := range entries {
		if e.Zeros() {
			continue
		}
		if _, ok := positions[e.Frame.Pack]; !ok {
			positions[e.Frame.Pack], uses = len(uses), append(uses, Use{Pack: e.Frame.Pack})
		}
		blocks := int64(e.Frame.Blocks)
		uses[positions[e.Frame.Pack]].Bytes += (int64(e.Frame.Length)*int64(e.Count) + blocks - 1) / blocks
	}
	return uses
}

// DecodePart returns the entries of the part that p describes.
func DecodePart(p Part, b []byte) ([]Entry, error) {
	return decode(p.Stored().Name, b, func(r *fields.Reader) []Entry {
		entries := readEntries(r)
		require(r, len(entries) > 0 && entries[0].First() == p.First)
		return entries
	})
}

func appendEntries(b []byte, entries []Entry) []byte {
	positions := map[Frame]uint64{}
	var frames, runs []byte
	var end wal.Addr
	for _, e := range entries {
		position, known := positions[e.Frame]
		if f := e.Frame; !known && !e.Zeros() {
			position = uint64(len(positions) + 1)
			positions[f] = position
			frames = fields.Append(frames, uint64(f.Pack), uint64(f.Offset), uint64(f.Length), uint64(f.Sum),
				uint64(f.Blocks), fields.Bit(f.Twice))
		}
		if e.VDisk != end.VDisk {
			end.Block = 0
		}
		runs = fields.Append(runs, e.VDisk-end.VDisk, e.Block-end.Block, e.Count, position)
		end = e.End()
	}
	b = append(fields.Append(b, uint64(len(positions))), frames...)
	return append(fields.Append(b, uint64(len(entries))), runs...)
}

func readEntries(r *fields.Reader) []Entry {
	frames := fields.List(r, partEntriesMax, func(r *fields.Reader) Frame {
		f := Frame{ID(r.Uint()), uint32(r.UpTo(ObjectBytesMax)), uint32(r.UpTo(frameBytesMax)),
			uint32(r.UpTo(math.MaxUint32)), uint16(r.UpTo(archive.DataBlocksMax)), r.Bool()}
		require(r, f.Pack != 0 && f.Length > 0 && f.Blocks > 0)
		return f
	})
	var end wal.Addr
	return fields.List(r, partEntriesMax, func(r *fields.Reader) (e Entry) {
		if e.VDisk = end.VDisk + r.UpTo(math.MaxUint64-end.VDisk); e.VDisk != end.VDisk {
			end.Block = 0
		}
		e.Block = end.Block + r.UpTo(wal.BlocksMax-end.Block)
		e.Count = r.UpTo(min(archive.ExtentBlocksMax, wal.BlocksMax-e.Block))
		if position := r.UpTo(uint64(len(frames))); position > 0 {
			e.Frame = frames[position-1]
		}
		require(r, e.Count > 0 && (e.Zeros() || e.Count <= uint64(e.Frame.Blocks)))
		end = e.End()
		return e
	})
}
