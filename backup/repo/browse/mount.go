// Package browse mounts the backups of a repository, read-only and without a cluster. Each backup is served like a
// snapshot, by an ordinary file server on the backup's blocks.
package browse

import (
	"context"
	"fmt"
	"log/slog"
	"syscall"

	"dfs/backup/archive"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/repo/load"
	"dfs/blockstore"
	"dfs/fileserver/router"
	"dfs/fileserver/snapview"
	"dfs/fs/fsimage"
	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
)

const cacheBytes = 64 << 20

// Serve mounts the backups that exist now, for the calling user only. It returns when dir is unmounted or ctx ends.
func Serve(ctx context.Context, r *repo.Repository, d *archive.Decoder, dir string, report flow.Reporter,
	log *slog.Logger,
) error {
	s, err := open(ctx, r, d, report)
	if err != nil {
		return err
	}
	views := snapview.NewPool(s, snapview.Options{CacheBytes: cacheBytes, QuorumWait: -1, Logger: log})
	defer views.Close()
	m, err := fuse.New(dir, router.OnlySnapshots(views), fuse.Options{
		Source: "backups", OnlyMe: true, Logger: log,
		MountFlags: syscall.MS_RDONLY | syscall.MS_NOSUID | syscall.MS_NODEV,
	})
	if err != nil {
		return err
	}
	defer m.Discharge()
	report.Noticef("the backups are mounted at %s; press Ctrl-C or unmount it to end", dir)
	select {
	case <-m.Done():
		return nil
	case <-ctx.Done():
		return m.Unmount(true)
	}
}

// source presents backups as snapshots. A view is a position in names, from 1 on.
type source struct {
	repo   *repo.Repository
	reader *load.Reader
	names  []format.Name
}

// open leaves out the backups whose top cannot be read, because any one of them would fail the whole listing.
func open(ctx context.Context, r *repo.Repository, d *archive.Decoder, report flow.Reporter) (*source, error) {
	v, err := r.List(ctx, format.KindRoot)
	if err != nil {
		return nil, err
	}
	s := &source{repo: r, reader: load.NewReader(r, d)}
	for _, n := range v.Names(format.KindRoot) {
		root, err := r.Root(ctx, n)
		if err == nil {
			err = s.reader.CheckKey(ctx, root)
		}
		if err == nil {
			_, err = fsimage.OfExtents(s.reader.Image(root)).Root(ctx, nil)
		}
		switch {
		case errors.Is(err, errors.KindCorrupt):
			report.Noticef("backup %d is not shown: %v", n.Number, err)
		case err != nil:
			return nil, err
		default:
			s.names = append(s.names, n)
			if left := root.LeftOut.Totals(); left.Files > 0 {
				report.Noticef("backup %d leaves out %s; such a file is listed, but reading it gives an I/O error", n.Number, left)
			}
		}
	}
	if len(s.names) == 0 {
		return nil, r.NoBackups()
	}
	return s, nil
}

func (s *source) Snapshots(context.Context) (list []blockstore.Snapshot, _ error) {
	for i, n := range s.names {
		name := fmt.Sprintf("%06d_%s", n.Number, n.Time().Format("2006-01-02_1504"))
		list = append(list, blockstore.Snapshot{View: blockstore.View(i + 1), Name: name, Time: n.Time()})
	}
	return list, nil
}

func (s *source) At(v blockstore.View) blockstore.Reader {
	return &blocks{source: s, name: s.names[v-1]}
}
