package fs

import (
	"context"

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

// Pin returns an inode's attributes, which no other file server can change until unpin is called. That must be soon, and
// once. The kernel may take the attributes meanwhile, without a timeout. Errors: KindStale.
func (p probe) Pin(ctx context.Context, ino Ino) (a Attr, unpin func(), err error) {
	err = p.s.query(ctx, func(ss *session) error {
		l, err := ss.lockSingle(ctx, shared(uint64(ino)))
		if err != nil {
			return err
		}
		in, err := ss.load(ctx, l.n)
		if err == nil {
			err = ss.answer(ctx, false)
		}
		if err != nil {
			ss.unlockSingle(l)
			return err
		}
		a = l.n.replyAttr(in)
		l.n.kernel.NoteSize(in.Size)
		l.n.lk.unlock(l.exclusive)
		unpin = func() {
			ss.unpin(l)
			ss.put(l.n)
		}
		return nil
	})
	return a, unpin, err
}
