package fs

import (
	"context"

	"dfs/fs/internal/pagecoherence"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
)

// This file has the reads of a mount's replay. They check no permission and prefetch nothing. An event is
// not worth ending an absence, so they may fail with away.ErrDeclined.

// ProbeName returns the inode behind a name, or 0 if the name or its directory is gone. Unlike
// Lookup, it leaves that inode's lock with its writer.
func (s *Server) ProbeName(ctx context.Context, at feed.Place) (ino Ino, err error) {
	err = s.query(ctx, func(ss *session) error {
		return ss.nodes.do1(away.Optional(ctx), shared(at.Dir), func(n *node) error {
			n.kernel.NoteNames()
			e, err := ss.find(ctx, n, at.Name)
			if err != nil {
				return err
			}
			ino = Ino(e.Ino)
			return ss.answer(ctx, false)
		})
	})
	if errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindStale) {
		return 0, nil
	}
	return ino, err
}

// ProbeAttr returns an inode's attributes. The kernel may take them from the reply to the
// request of ctx, without a timeout. Errors: KindStale.
func (s *Server) ProbeAttr(ctx context.Context, q feed.AttrQuery) (Attr, error) {
	ctx = away.Optional(ctx)
	if q.IsSetAttr {
		return s.uncachedAttr(ctx, Ino(q.Ino), pagecoherence.Forced)
	}
	return s.uncachedAttr(ctx, Ino(q.Ino), pagecoherence.Watched)
}
