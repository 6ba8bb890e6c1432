package format

import (
	"sort"

	"dfs/backup/archive"
	"dfs/internal/base/fields"
	"dfs/wal"
)

// Incomplete reports whether the backup lacks blocks that the cluster could not read.
func (r *Root) Incomplete() bool { return len(r.Skipped) > 0 }

// Skips reports whether the backup lacks any block of a span for that reason.
func (r *Root) Skips(s wal.Span) bool {
	wanted := Entry{Span: s}
	i := sort.Search(len(r.Skipped), func(i int) bool {
		return archive.Compare(Entry{Span: r.Skipped[i]}.End(), wanted.First()) > 0
	})
	return i < len(r.Skipped) && archive.Compare(Entry{Span: r.Skipped[i]}.First(), wanted.End()) < 0
}

// seal completes a root or a note. If it is incomplete, it ends with the skipped spans, each with vdisk, block and
// count. Release 0.3 takes such an object for damaged, and still reads the other backups. A higher version would make
// that release refuse the whole repository.
func (r *Root) seal(n Name, b []byte) []byte {
	if r.Incomplete() {
		b = fields.Append(b, uint64(len(r.Skipped)))
		for _, s := range r.Skipped {
			b = fields.Append(b, s.VDisk, s.Block, s.Count)
		}
	}
	return Seal(n, b)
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
