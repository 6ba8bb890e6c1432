package lost

import (
	"context"
	stderrors "errors"
	"fmt"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/fs/partial"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// comparisonsMax bounds how often a file is compared with a backup because its ctime has changed, as by a rename.
const comparisonsMax = 3

// restoreInPlace refills a file if the backup has its present version.
func (r *run) restoreInPlace(ctx context.Context, f *file, from *source) error {
	old, err := from.inode(ctx, f.Ino)
	if err != nil || old == nil || !old.IsRegular() {
		return err
	}
	for range comparisonsMax {
		now, err := r.stat(ctx, f)
		if err != nil || !isSameFile(now, old) {
			return err
		}
		if err := from.checkNotZeroed(ctx, old); err != nil {
			return err
		}
		if !f.looksUnchanged(now, old) {
			// A backup may be later than the file: after dfs snapshot restore, or in a cluster from dfs restore --at.
			f.hasChanged = from.Header.Cluster == r.ClusterID && !f.isOlderThan(now, old)
			return nil
		}
		job := &refill{run: r, file: f, from: from, old: old, now: now}
		err = r.withHandle(ctx, f, func(h fs.Handle) error { return job.do(ctx, h) })
		if stderrors.Is(err, errDiffers) {
			break
		} else if !errors.Is(err, errors.KindAgain) {
			return err
		}
	}
	f.hasChanged = true
	return nil
}

// refill is one attempt to restore a file in place.
type refill struct {
	run  *run
	file *file
	from *source
	old  *layout.Inode
	now  fs.Attr // Ctime follows the attempt's own writes
}

// do gives errDiffers if the contents show a change, and KindAgain if the file has been touched meanwhile.
func (j *refill) do(ctx context.Context, h fs.Handle) error {
	if j.run.DryRun {
		return j.predict(ctx, h)
	}
	wanted, read := j.file.lost, j.from.readBlocks
	if !j.isCertain() {
		c, err := j.compare(ctx, h)
		if err != nil {
			return err
		}
		defer c.spool.close(ctx)
		wanted, read = c.wanted, c.spool.readBlocks
	}
	wanted = wanted.within(between(j.file.Ino, j.file.refilledEnd, fsimage.BlocksFor(j.now.Size)))
	if err := j.writeAll(ctx, wanted, read); err != nil {
		return err
	}
	if err := j.run.Files.Fsync(ctx, h, false); err != nil {
		return err
	}
	if err := j.run.rewriteRemains(ctx, j.file); err != nil {
		return err
	}
	j.file.finish(Restored, j.from.Backup)
	return j.run.unmark(ctx, j.file)
}

// unmark gives a restored file its names back. The file is whole also if that fails.
func (r *run) unmark(ctx context.Context, f *file) error {
	links := r.Links[f.Ino]
	if len(links) == 0 {
		return nil
	}
	if err := (partial.Renamer{Files: r.Files, Log: r.Notice}).Unmark(ctx, links); err != nil {
		r.Notice(fmt.Sprintf("warning: the file is whole, so take the suffix %s off by hand: %v", partial.Suffix, err))
	}
	if partial.WholeName(f.Path) != f.Path {
		f.Path = links[0].Path
	}
	return r.Files.SyncAll(ctx)
}

// isCertain reports whether the file needs no comparison with the backup.
func (j *refill) isCertain() bool {
	return j.now.Ctime.Equal(j.old.Ctime.Time()) && j.file.zeroed == nil && !j.from.IsFlawed
}

func (j *refill) predict(ctx context.Context, h fs.Handle) error {
	if err := j.from.vouchFor(ctx, j.old); err != nil {
		return err
	}
	if _, err := j.checkRoomForHoles(ctx, h); err != nil {
		return err
	}
	j.file.finish(Restored, j.from.Backup)
	return nil
}

// checkRoomForHoles keeps a quota from ending the work halfway. It returns the blocks that the file has.
func (j *refill) checkRoomForHoles(ctx context.Context, h fs.Handle) (present spans, err error) {
	if present, err = j.run.presentBlocks(ctx, h, j.file.Ino); err != nil {
		return nil, err
	}
	has := j.now.Blocks * 512 / wal.BlockSize
	return present, j.run.checkRoom(ctx, j.now.Ino, j.old.Blocks-min(j.old.Blocks, has))
}

// writeAll sets the mtime with the last block. So a file with the mtime of the original is whole.
func (j *refill) writeAll(ctx context.Context, wanted spans, read func(context.Context, wal.Span, pieceFunc) error) error {
	for _, span := range wanted {
		err := read(ctx, span, func(part wal.Span, data []byte) error {
			step := zeroed.Refill{Ino: j.file.Ino, Ctime: j.now.Ctime, Block: part.Block, Data: data}
			isLast := endOf(part) == endOf(wanted[len(wanted)-1])
			if mtime := j.old.Mtime.Time(); isLast && !mtime.Equal(j.now.Mtime) {
				step.Mtime = &mtime
			}
			return j.write(ctx, step)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (j *refill) write(ctx context.Context, step zeroed.Refill) (err error) {
	if j.now.Ctime, err = j.run.Files.Refill(ctx, step); err != nil {
		return err
	}
	offset := step.Block * wal.BlockSize
	j.file.Refilled += min(uint64(len(step.Data)), j.now.Size-offset)
	j.file.refilledEnd = step.Block + fsimage.BlocksFor(uint64(len(step.Data)))
	return nil
}
