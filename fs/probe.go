package fs

import (
	"context"

	"dfs/fs/internal/pagecoherence"
	"dfs/internal/base/compat"
	"dfs/internal/base/errors"
)

type probePort = compat.Port[probe]

// probe has the reads of a mount's replay, which are no part of the API. They check no permission and prefetch nothing.
type probe struct{ s *Server }

// Find returns the inode behind a name, or 0 if the name or its directory is gone. Unlike Lookup, it leaves that inode's
// lock with its writer.
func (p probe) Find(ctx context.Context, dir Ino, name string) (ino Ino, err error) {
	err = p.s.query(ctx, func(ss *session) error {
		return ss.do1(ctx, shared(uint64(dir)), func(n *node) error {
			n.kernel.NoteNames()
			e, err := ss.find(ctx, n, name)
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

// Stat returns an inode's attributes. The kernel may take them from the reply to the request of ctx, without a timeout.
// isSetAttr says that this request is a SETATTR. Errors: KindStale.
func (p probe) Stat(ctx context.Context, ino Ino, isSetAttr bool) (Attr, error) {
	if isSetAttr {
		return p.s.uncachedAttr(ctx, ino, pagecoherence.Forced)
	}
	return p.s.uncachedAttr(ctx, ino, pagecoherence.Watched)
}
