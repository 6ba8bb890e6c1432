package lost

import (
	"context"
	stderrors "errors"
	"syscall"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/wal"
)

// The questions that a run asks the cluster about a file.

var errRemoved = stderrors.New("the file has been removed")

func isGone(err error) bool {
	return errors.Is(err, errors.KindStale) || errors.Is(err, errors.KindNotExist)
}

// stat gives errRemoved for a file without a name.
func (r *run) stat(ctx context.Context, f *file) (fs.Attr, error) {
	e, err := r.Files.GetAttr(ctx, superuser, fs.Ino(f.Ino))
	if isGone(err) || err == nil && e.Attr.Nlink == 0 {
		return fs.Attr{}, errRemoved
	}
	return e.Attr, err
}

// withHandle calls use with the file open for reading.
func (r *run) withHandle(ctx context.Context, f *file, use func(fs.Handle) error) error {
	h, _, err := r.Files.Open(ctx, superuser, fs.Ino(f.Ino), syscall.O_RDONLY)
	if isGone(err) {
		return errRemoved
	} else if err != nil {
		return err
	}
	defer r.release(ctx, h)
	return use(h)
}

// release ignores the error, because whatever matters has been synced.
func (r *run) release(ctx context.Context, h fs.Handle) { _ = r.Files.Release(ctx, h) }

// presentBlocks returns all that is no hole in a file. Lost blocks are present until a repair.
func (r *run) presentBlocks(ctx context.Context, h fs.Handle, ino uint64) (present spans, _ error) {
	for end := uint64(0); ; {
		first, err := r.Files.Seek(ctx, h, end, unix.SEEK_DATA)
		if err == nil {
			end, err = r.Files.Seek(ctx, h, first, unix.SEEK_HOLE)
		}
		if errors.Is(err, errors.KindNoDevice) {
			return present, nil
		} else if err != nil {
			return nil, err
		}
		present.add(between(ino, first/wal.BlockSize, fsimage.BlocksFor(end)))
	}
}

// checkRoom fails unless the file system and the quotas around an inode have room for more blocks.
func (r *run) checkRoom(ctx context.Context, at fs.Ino, blocks uint64) error {
	if blocks == 0 {
		return nil
	}
	space, err := r.Files.StatFSAt(ctx, superuser, at)
	if err != nil || space.Avail >= blocks {
		return err
	}
	return errors.New(errors.KindNoSpace, "it needs %s, and only %s are available there",
		parse.SizeText(blocks*wal.BlockSize), parse.SizeText(space.Avail*wal.BlockSize))
}
