package lost

import (
	"bytes"
	"context"
	stderrors "errors"

	"golang.org/x/sync/errgroup"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// probesAtOnce is how many single blocks of a damaged piece are read at a time.
const probesAtOnce = 16

var errDiffers = stderrors.New("the file differs from the backup")

// isLost reports whether a read has failed because neither the pool nor the store has the data intact.
func isLost(err error) bool {
	return stderrors.Is(err, zeroed.ErrPoolLacksData) || errors.Is(err, errors.KindCorrupt)
}

// comparison finds out whether a file differs from a backup in anything but its lost data.
type comparison struct {
	*refill
	handle  fs.Handle
	present spans  // in the cluster
	matched uint64 // of those blocks, the ones that the backup has too
	wanted  spans  // the blocks to write
	spool   *spool // has them
}

// compare reads all of the file and of its backup. It changes neither. The caller closes the result's spool.
func (j *refill) compare(ctx context.Context, h fs.Handle) (_ *comparison, err error) {
	c := &comparison{refill: j, handle: h}
	if c.present, err = j.checkRoomForHoles(ctx, h); err != nil {
		return nil, err
	}
	if fsimage.IsInline(j.old) { // such a file has no blocks to lose
		return nil, errDiffers
	}
	c.spool = j.openSpool(ctx, c.present)
	err = j.from.readFile(ctx, j.old, func(piece wal.Span, data []byte) error { return c.piece(ctx, piece, data) })
	if err == nil && c.matched < c.present.count() {
		err = errDiffers
	}
	if err != nil {
		c.spool.close(ctx)
		return nil, err
	}
	return c, nil
}

func bytesOf(part, whole wal.Span, data []byte) []byte {
	return data[(part.Block-whole.Block)*wal.BlockSize:][:part.Count*wal.BlockSize]
}

func (c *comparison) piece(ctx context.Context, piece wal.Span, data []byte) error {
	for part, isPresent := range c.present.split(piece) {
		judge := c.hole
		if isPresent {
			judge = c.blocks
		}
		if err := judge(ctx, part, bytesOf(part, piece, data)); err != nil {
			return err
		}
	}
	return nil
}

// hole judges blocks that only the backup has.
func (c *comparison) hole(ctx context.Context, hole wal.Span, data []byte) error {
	var repaired spans
	if c.file.zeroed != nil {
		repaired = c.file.zeroed.Blocks
	}
	for part, isRepaired := range repaired.split(hole) {
		if isRepaired {
			c.want(ctx, part, bytesOf(part, hole, data))
		} else if !isZero(bytesOf(part, hole, data)) {
			return errDiffers
		}
	}
	return nil
}

// blocks judges blocks that both have. In a damaged piece it also wants the readable ones, so that the slot is dropped.
func (c *comparison) blocks(ctx context.Context, part wal.Span, data []byte) error {
	c.matched += part.Count
	err := c.equal(ctx, part.Block, data)
	isDamaged := isLost(err)
	if isDamaged {
		err = c.equalWhereReadable(ctx, part, data)
	}
	if err == nil && (isDamaged || len(c.file.lost.within(part)) > 0) {
		c.want(ctx, part, data)
	}
	return err
}

func (c *comparison) equal(ctx context.Context, block uint64, data []byte) error {
	offset := block * wal.BlockSize
	data = data[:min(uint64(len(data)), c.now.Size-offset)]
	live := make([]byte, len(data))
	n, err := c.run.Files.Read(ctx, c.handle, live, offset, fs.ReadOptions{})
	if err == nil && !bytes.Equal(live[:n], data) {
		return errDiffers
	}
	return err
}

// equalWhereReadable is equal for a damaged piece. With parity, one that has lost too many shards keeps some blocks.
func (c *comparison) equalWhereReadable(ctx context.Context, damaged wal.Span, data []byte) error {
	for part, isUnreadable := range c.file.unreadable.split(damaged) {
		if isUnreadable {
			continue
		}
		err := c.equal(ctx, part.Block, bytesOf(part, damaged, data))
		if isLost(err) { // a check tries only so many pieces
			err = c.equalByBlock(ctx, part, bytesOf(part, damaged, data))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// equalByBlock skips the blocks that are lost.
func (c *comparison) equalByBlock(ctx context.Context, part wal.Span, data []byte) error {
	var group errgroup.Group
	group.SetLimit(probesAtOnce)
	for i := range part.Count {
		group.Go(func() error {
			if err := c.equal(ctx, part.Block+i, data[i*wal.BlockSize:][:wal.BlockSize]); !isLost(err) {
				return err
			}
			return nil
		})
	}
	return group.Wait()
}

func (c *comparison) want(ctx context.Context, part wal.Span, data []byte) {
	c.wanted.add(part)
	c.spool.keep(ctx, part, data)
}
