package fs

import (
	"context"

	"dfs/fs/internal/pagecoherence"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// seekStep bounds the pages that are written back behind the beginning of a hole, in bytes.
const seekStep = 1 << 20

// Seek answers SEEK_DATA and SEEK_HOLE by which blocks are present. What a mapping has stored only the kernel knows, and it does not write that
// back before it asks: so where the answer rests on a hole, the kernel is made to do it, and the answer is looked for again.
func (s *Server) Seek(ctx context.Context, id Handle, off uint64, whence int) (at uint64, err error) {
	h, err := s.handles.get(id)
	if err != nil {
		return 0, err
	}
	if whence != seekData && whence != seekHole {
		return 0, errors.Of(errors.KindInvalid)
	}
	err = s.do(ctx, func(ss *session) error {
		n := h.hold(ss)
		for written := (pagecoherence.Span{}); ; {
			at, err = ss.seekPresent(ctx, n.ino, off, whence == seekData)
			hole := pagecoherence.Span{From: off, To: at}
			switch {
			case errors.Is(err, errors.KindNoDevice):
				hole.To = pagecoherence.WholeFile.To
			case err != nil:
				return err
			case whence == seekHole:
				hole = pagecoherence.Span{From: at, To: at + seekStep}
			}
			hole = s.kernel.PageSize.Pages(hole)
			if hole.Empty() || written.From <= hole.From && hole.To <= written.To || !n.kernel.MayHaveDirtyPages() {
				return err
			}
			n.kernel.InvalidatePages(hole, 0)
			written = hole
		}
	})
	return at, err
}

func (ss *session) seekPresent(ctx context.Context, ino, off uint64, data bool) (at uint64, err error) {
	err = ss.nodes.withInode(ctx, shared(ino), func(n *node, in *layout.Inode) (err error) {
		if at, err = n.data.Seek(ctx, in, off, data); err != nil {
			return err
		}
		return ss.answer(ctx, false)
	})
	return at, err
}
