package blockstore

import (
	"time"

	"dfs/internal/base/fields"
)

// The state's section of FeatureSnapshots:
//
//	uv  held blocks
//	uv  charged blocks
//	uv  log index of the last deletion
//	uv  number of snapshots; for each, oldest first:
//	    uv  view
//	    uv  time, in nanoseconds since 1970
//	    uv  used blocks
//	    uv  next inode number
//	    uv  next writer
//	    uv  length of the name, then the name

var _ section = (*snapshotTable)(nil)

// snapshotBytesMin is the least encoded size of a snapshot.
const snapshotBytesMin = 7

func (t *snapshotTable) appendTo(b []byte) []byte {
	b = fields.Append(b, t.held, t.charged, t.deleted, uint64(len(t.list)))
	for _, x := range t.list {
		b = fields.Append(b, uint64(x.View), uint64(x.Time.UnixNano()), x.UsedBlocks, x.NextInode, uint64(x.NextWriter))
		b = fields.AppendString(b, x.Name)
	}
	return b
}

func (t *snapshotTable) readFrom(r *fields.Reader) {
	t.held, t.charged, t.deleted = r.UpTo(reservedMax), r.Uint(), r.Uint()
	for range r.CountSized(SnapshotsMax, snapshotBytesMin) {
		t.list = append(t.list, Snapshot{
			View: View(r.Uint()), Time: time.Unix(0, int64(r.Uint())).UTC(), UsedBlocks: r.Uint(),
			NextInode: r.Uint(), NextWriter: WriterID(r.Uint()), Name: r.String(SnapshotNameBytesMax),
		})
	}
}

func (t *snapshotTable) broken(applied uint64) string {
	if t.deleted > applied {
		return "a snapshot's deletion lies in the future"
	}
	var previous View
	names := map[string]bool{}
	for _, x := range t.list {
		if x.View <= previous || uint64(x.View) > applied {
			return "a snapshot's index is out of order"
		}
		if names[x.Name] || CheckSnapshotName(x.Name) != nil {
			return "a snapshot's name is invalid or repeated"
		}
		previous, names[x.Name] = x.View, true
	}
	return ""
}
