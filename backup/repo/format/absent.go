package format

import (
	"sort"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/internal/base/fields"
	"dfs/wal"
)

// Incomplete reports whether the backup lacks blocks that the cluster could not read.
func (r *Root) Incomplete() bool { return len(r.Skipped) > 0 }

// Skips reports whether the backup lacks any block of a span for that reason.
func (r *Root) Skips(s wal.Span) bool { return Overlaps(r.Skipped, s) }

// Overlaps reports whether s has a block of one of some ascending, disjoint spans.
func Overlaps(spans []wal.Span, s wal.Span) bool {
	wanted := Entry{Span: s}
	i := sort.Search(len(spans), func(i int) bool {
		return archive.Compare(Entry{Span: spans[i]}.End(), wanted.First()) > 0
	})
	return i < len(spans) && archive.Compare(Entry{Span: spans[i]}.First(), wanted.End()) < 0
}

// seal completes a root or a note. One that lacks something ends with:
//
//	skipped spans: each with vdisk, block and count
//	only if files are left out: their blocks, and their inodes, each as its distance from the one before
//
// A release that does not know these fields takes the object for damaged, and still reads the other backups. A higher
// version would make it refuse the whole repository.
func (r *Root) seal(n Name, b []byte) []byte {
	leavesOut := len(r.LeftOut.Inodes) > 0
	if r.Incomplete() || leavesOut {
		b = fields.Append(b, uint64(len(r.Skipped)))
		for _, s := range r.Skipped {
			b = fields.Append(b, s.VDisk, s.Block, s.Count)
		}
	}
	if leavesOut {
		b = fields.Append(b, r.LeftOut.Blocks, uint64(len(r.LeftOut.Inodes)))
		var previous uint64
		for _, ino := range r.LeftOut.Inodes {
			b = fields.Append(b, ino-previous)
			previous = ino
		}
	}
	return Seal(n, b)
}

func readLeftOut(r *fields.Reader) (l archive.LeftOut) {
	if !r.More() {
		return l
	}
	l.Blocks = r.Uint()
	var ino uint64
	l.Inodes = fields.List(r, archive.LeftOutMax, func(r *fields.Reader) uint64 {
		distance := r.UpTo(blockstore.InodeMax - ino)
		require(r, distance > 0)
		ino += distance
		return ino
	})
	require(r, len(l.Inodes) > 0)
	return l
}

func readSkipped(r *fields.Reader) []wal.Span {
	if !r.More() {
		return nil
	}
	var end wal.Addr
	return fields.List(r, ObjectBytesMax, func(r *fields.Reader) wal.Span {
		first := readAddr(r)
		s := wal.Span{VDisk: first.VDisk, Block: first.Block, Count: r.UpTo(wal.BlocksMax - first.Block)}
		require(r, s.VDisk > 0 && s.Count > 0 && archive.Compare(end, first) <= 0)
		end = Entry{Span: s}.End()
		return s
	})
}
