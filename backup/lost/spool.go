package lost

import (
	"context"
	"syscall"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/wal"
)

// cachedBlocksMax is the size of a file up to which the readers of backups still have its frames after a comparison.
const cachedBlocksMax = 16 << 20 / wal.BlockSize

// spool keeps a large file's wanted blocks from its comparison until they are written, so that they are not downloaded
// twice. They wait in a file without a name in the cluster, because the local disk may be small or unencrypted.
// A spool is only a cache: without room, it reads the backup again.
type spool struct {
	run    *run
	from   *source
	handle fs.Handle // 0 if nothing is kept
}

func (j *refill) openSpool(ctx context.Context, present spans) *spool {
	s := &spool{run: j.run, from: j.from}
	old := fsimage.DataBlocks(j.old)
	wanted := j.file.lost.count() + old - min(old, present.count())
	if old <= cachedBlocksMax || j.run.checkRoom(ctx, fs.RootIno, 2*wanted) != nil {
		return s
	}
	if _, h, _, err := j.run.Files.Tmpfile(ctx, superuser, fs.RootIno, 0o600, syscall.O_RDWR); err == nil {
		s.handle = h
	}
	return s
}

func (s *spool) keep(ctx context.Context, part wal.Span, data []byte) {
	if s.handle == 0 {
		return
	}
	if _, err := s.run.Files.Write(ctx, s.handle, data, part.Block*wal.BlockSize, fs.WriteOptions{}); err != nil {
		s.close(ctx)
	}
}

// readBlocks is that of the source, for blocks that were kept.
func (s *spool) readBlocks(ctx context.Context, span wal.Span, f pieceFunc) error {
	if s.handle == 0 {
		return s.from.readBlocks(ctx, span, f)
	}
	for part := range piecesOf(span) {
		data := make([]byte, part.Count*wal.BlockSize)
		if n, err := s.run.Files.Read(ctx, s.handle, data, part.Block*wal.BlockSize, fs.ReadOptions{}); err != nil || n < len(data) {
			s.close(ctx)
			return s.from.readBlocks(ctx, between(span.VDisk, part.Block, endOf(span)), f)
		}
		if err := f(part, data); err != nil {
			return err
		}
	}
	return nil
}

func (s *spool) close(ctx context.Context) {
	if s.handle != 0 {
		s.run.release(ctx, s.handle)
		s.handle = 0
	}
}
