package online

import (
	"cmp"
	"context"
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/backup/restore"
	"dfs/fileserver"
	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/internal/base/flow"
	"dfs/node/maintenance"
	"dfs/wal"
)

// ListZeroed follows a restore. It enters the files whose data the backup has lost in the list of zeroed files, so that
// status and fsck report them, and dfs restore --lost can fill them from another backup.
func (c Cluster) ListZeroed(ctx context.Context, restored restore.Result, report flow.Reporter) error {
	const name = "dfs restore"
	cl, err := c.Dial(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	s, err := maintenance.Open(ctx, cl, name, nil)
	if err != nil {
		return err
	}
	defer s.Close()
	waiting := func() { report.Noticef("waiting for another restore or repair to end") }
	if err := maintenance.Lock(ctx, s.Clerk, waiting); err != nil {
		return err
	}
	view := zeroed.In(ctx, fsimage.OfStore(s.Store.Read, s.Store.Presence, restored.Index))
	list, err := view.List()
	if err != nil {
		return err
	}
	added := zeroed.List{}
	for ino, blocks := range restored.Lost {
		in, err := view.Inode(ino)
		if err != nil && !fsimage.IsUnreadable(err) {
			return err
		}
		if in != nil && in.IsRegular() { // any other damage is for fsck to find
			list.Add(in, blocks)
			added.Add(in, blocks)
		}
	}
	return fileserver.RunJob(ctx, cl, name, nil, func(server *fs.Server) error {
		if err := server.SaveZeroed(ctx, list); err != nil {
			return fmt.Errorf("writing %s: %w", zeroed.Path, err)
		}
		for ino, entry := range added {
			if err := punch(ctx, server, fs.Ino(ino), entry); err != nil {
				return err
			}
		}
		return nil
	})
}

// punch turns the zeros of an entry into holes, because only holes keep a file on the list. The mtime stays, so that
// rsync does not take the file for a newer version.
func punch(ctx context.Context, server *fs.Server, ino fs.Ino, e zeroed.Entry) (err error) {
	superuser := &fs.Caller{}
	h, _, err := server.Open(ctx, superuser, ino, syscall.O_WRONLY)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, server.Release(ctx, h)) }()
	for _, run := range e.Blocks {
		const mode = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
		if err := server.Allocate(ctx, nil, h, run.Block*wal.BlockSize, run.Count*wal.BlockSize, mode); err != nil {
			return err
		}
	}
	_, err = server.SetAttr(ctx, superuser, ino, h, fs.SetAttr{Mtime: new(e.Mtime.Time())})
	return err
}
