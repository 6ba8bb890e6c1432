package load

import (
	"cmp"
	"context"
	"syscall"

	"dfs/backup/repo/format"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// lose records the entries of a lost frame, or a lost index part if there are none.
func (r *Restoration) lose(cause error, entries []format.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(entries) == 0 || entries[0].Frame.Twice {
		r.lostMetadata = cmp.Or(r.lostMetadata, cause)
		return
	}
	for _, e := range entries {
		r.lostFiles[e.VDisk] = true
		r.lostSpans[e.Span] = true
	}
}

func (r *Restoration) isLost(zeros wal.Span) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lostSpans[zeros] || r.root.Skips(zeros)
}

// ReportLosses follows a finished restore. It names each damaged path in a notice, and then gives KindCorrupt.
func (r *Restoration) ReportLosses(ctx context.Context, report flow.Reporter) error {
	if len(r.lostFiles) == 0 && r.lostMetadata == nil {
		return nil
	}
	image := fsimage.OfExtents(r.reader.Image(r.root))
	err := image.Walk(ctx, func(_ string, dir *layout.Inode, e layout.Entry) error {
		return r.checkFile(ctx, image, dir, e)
	}, func(path string, _ error) { report.Noticef("%q is damaged", path) })
	if err != nil {
		report.Noticef("not all damaged files could be named: %v", err)
	}
	if r.lostMetadata != nil {
		return errors.New(errors.KindCorrupt, "the backup has lost both copies of some metadata (%w); "+
			"all else is restored. Run dfs fsck --repair before you mount", r.lostMetadata)
	}
	return errors.New(errors.KindCorrupt, "the backup has lost data of %d of its files, which have zeros in its place; "+
		"all else is restored. Another backup may have them: run dfs restore --lost TARGET", len(r.lostFiles))
}

// checkFile fails with KindCorrupt if the backup has lost a part of a file.
func (r *Restoration) checkFile(ctx context.Context, image fsimage.Image, dir *layout.Inode, e layout.Entry) error {
	if r.lostFiles[e.Ino] {
		return errors.Of(errors.KindCorrupt)
	} else if e.Type == syscall.S_IFDIR || r.lostMetadata == nil || r.root.LeftOut.Has(e.Ino) {
		return nil
	}
	in, err := image.Child(ctx, dir, e)
	if err == nil && in.Blocks > 0 {
		for _, err = range r.reader.Entries(ctx, r.root, wal.Span{VDisk: e.Ino, Count: wal.BlocksMax}) {
			continue // only an error matters, and it comes last
		}
	}
	return err
}
