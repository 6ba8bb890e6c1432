package load

import (
	"cmp"
	"context"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/fsimage"
	"dfs/internal/ops/backup/repo/format"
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
	}
}

// ReportLosses follows a finished restore. It names each damaged path in a notice, and then gives KindCorrupt.
func (r *Restoration) ReportLosses(ctx context.Context, report flow.Reporter) error {
	if len(r.lostFiles) == 0 && r.lostMetadata == nil {
		return nil
	}
	s := lossSearch{r, r.reader.Image(r.root).Tree(), report}
	top, err := s.tree.Root(ctx)
	if top != nil {
		err = s.walk(ctx, top, "")
	}
	if err != nil {
		report.Noticef("not all damaged files could be named: %v", err)
	}
	if r.lostMetadata != nil {
		return errors.New(errors.KindCorrupt, "the backup has lost both copies of some metadata (%w); "+
			"all else is restored. Run dfs fsck --repair before you mount", r.lostMetadata)
	}
	return errors.New(errors.KindCorrupt, "the backup has lost data of %d of its files, which have zeros in its place; "+
		"all else is restored. Another backup may have them: see dfs backup extract --help", len(r.lostFiles))
}

// lossSearch finds the paths of damaged files in the backup's own directories.
type lossSearch struct {
	*Restoration
	tree   fsimage.Image
	report flow.Reporter
}

func (s lossSearch) walk(ctx context.Context, dir *layout.Inode, path string) error {
	return s.tree.Each(ctx, dir, func(e layout.Entry) error {
		err := s.visit(ctx, dir, e, path+"/"+e.Name)
		if errors.Is(err, errors.KindCorrupt) {
			s.report.Noticef("%q is damaged", path+"/"+e.Name)
			return nil
		}
		return err
	})
}

func (s lossSearch) visit(ctx context.Context, dir *layout.Inode, e layout.Entry, path string) error {
	if s.lostFiles[e.Ino] {
		return errors.Of(errors.KindCorrupt)
	} else if e.Type != syscall.S_IFDIR && s.lostMetadata == nil {
		return nil
	}
	inodes, err := s.tree.Children(ctx, dir, []layout.Entry{e})
	switch {
	case err != nil:
		return err
	case inodes[0].IsDir():
		return s.walk(ctx, inodes[0], path)
	case inodes[0].Blocks > 0:
		for _, err = range s.reader.Entries(ctx, s.root, wal.Span{VDisk: e.Ino, Count: wal.BlocksMax}) {
			continue // only an error matters, and it comes last
		}
	}
	return err
}
