package lost

import (
	"bytes"
	"context"
	stderrors "errors"
	"slices"
	"syscall"

	"dfs/fs/fsimage"
	"dfs/fs/fsimage/zeroed"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/slot"
	"dfs/wal"
)

// flawError says that a backup does not have a file whole. Another backup may.
type flawError struct{ error }

// targetError is any other failure to read a backup. It ends the run.
type targetError struct{ error }

func flaw(text string) error { return flawError{stderrors.New(text)} }

// isDamage includes a bad sector of a local target, but no target that is out of reach.
func isDamage(err error) bool {
	errno, _ := stderrors.AsType[syscall.Errno](err)
	return fsimage.IsUnreadable(err) || errno == syscall.EIO
}

// ofBackup marks the error of a read from a backup, so that it is not mistaken for one of the cluster.
func ofBackup(err error) error {
	switch {
	case err == nil:
		return nil
	case isDamage(err):
		return flawError{err}
	}
	return targetError{err}
}

var zeroPiece [slot.PieceBytes]byte

// source is an open backup. Its methods return a flawError or a targetError, or the error of their callback.
type source struct {
	Backup
	Blocks
	tree     fsimage.Image
	root     *layout.Inode
	noteRead func(bytes int)

	zeroed        zeroed.List // the backup's own; nil until it is needed
	hasLostZeroed bool        // that list is unreadable
}

func openSource(ctx context.Context, b Backup, noteRead func(bytes int)) (*source, error) {
	blocks, err := b.Open(ctx)
	if err != nil {
		return nil, err
	}
	s := &source{Backup: b, Blocks: blocks, tree: fsimage.OfExtents(blocks.Image), noteRead: noteRead}
	s.tree.Presence = blocks.Outline.Presence
	s.root, err = s.tree.Root(ctx, errors.New(errors.KindCorrupt, "it has no root directory"))
	if err != nil {
		blocks.Close()
		return nil, err
	}
	return s, nil
}

// inode returns nil if the number is free.
func (s *source) inode(ctx context.Context, ino uint64) (*layout.Inode, error) {
	if ino >= s.Header.NextInode {
		return nil, nil
	}
	in, err := s.tree.Inode(ctx, ino)
	return in, ofBackup(err)
}

// checkNotZeroed refuses a file that a repair had zeroed before the backup was made.
func (s *source) checkNotZeroed(ctx context.Context, in *layout.Inode) error {
	if s.zeroed == nil {
		list, err := zeroed.In(ctx, s.tree).List()
		if s.hasLostZeroed = isDamage(err); s.hasLostZeroed {
			list = zeroed.List{}
		} else if err != nil {
			return ofBackup(err)
		}
		s.zeroed = list
	}
	if _, isListed := s.zeroed[in.Ino]; isListed {
		return flaw("it has zeros in place of lost data there")
	}
	hasHoles := !fsimage.IsInline(in) && fsimage.DataBlocks(in) < fsimage.BlocksFor(in.Size)
	if hasHoles && s.hasLostZeroed {
		return flaw("it has holes there, and the list of zeroed files is unreadable")
	}
	return nil
}

// pieceFunc gets present blocks that lie in one piece. data is valid only during the call.
type pieceFunc func(part wal.Span, data []byte) error

// eachPiece calls f for the present blocks of a span, in order, and returns their number.
func (s *source) eachPiece(ctx context.Context, span wal.Span, f pieceFunc) (present uint64, _ error) {
	var stop error
	err := s.Image(ctx, span, func(e fsimage.Extent) error {
		present += e.Count
		for part := range piecesOf(e.Span) {
			data := zeroPiece[:part.Count*wal.BlockSize]
			if e.Kind == fsimage.Data {
				data = e.Slice(part.Block-e.Block, part.Count).Data
			}
			if s.HidesLosses && hasZeroBlock(data) {
				stop = flaw("the backup is incomplete, and its zeros in this file may stand for lost data")
			} else {
				stop = f(part, data)
			}
			if stop != nil {
				return stop
			}
			s.noteRead(len(data))
		}
		return nil
	})
	if stop != nil {
		return present, stop
	}
	return present, ofBackup(err)
}

func isZero(data []byte) bool { return bytes.Equal(data, zeroPiece[:len(data)]) }

func hasZeroBlock(data []byte) bool {
	return slices.ContainsFunc(slices.Collect(slices.Chunk(data, wal.BlockSize)), isZero)
}

var errMissingBlocks = flaw("some of its blocks are missing there")

// readBlocks is eachPiece for blocks that must all be present.
func (s *source) readBlocks(ctx context.Context, span wal.Span, f pieceFunc) error {
	present, err := s.eachPiece(ctx, span, f)
	if err == nil && present < span.Count {
		return errMissingBlocks
	}
	return err
}

// readFile is eachPiece for all blocks below a file's size. At the end it checks their number, because the cluster may
// have lost blocks unnoticed before the backup.
func (s *source) readFile(ctx context.Context, in *layout.Inode, f pieceFunc) error {
	end := fsimage.BlocksFor(in.Size)
	present, err := s.eachPiece(ctx, between(in.Ino, 0, end), f)
	if err != nil {
		return err
	}
	err = s.Outline(ctx, between(in.Ino, end, layout.DataBlocksMax), func(allocated fsimage.Extent) error {
		present += allocated.Count
		return nil
	})
	if err == nil && present < fsimage.DataBlocks(in) {
		return errMissingBlocks
	}
	return ofBackup(err)
}

// vouchFor takes the place of readFile in a dry run. It reads the data only if the backup is known to lack some.
func (s *source) vouchFor(ctx context.Context, in *layout.Inode) error {
	if !s.IsFlawed {
		return nil
	}
	return s.readFile(ctx, in, func(wal.Span, []byte) error { return nil })
}
