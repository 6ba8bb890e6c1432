package fs

import (
	"context"

	"dfs/fs/layout"
	"dfs/pool/slot"
)

// KeepInStore sets or clears the flag that keeps a file out of the pool, and that a directory passes on to new inodes.
// Setting it also moves a file's data back. No time stamp changes.
func (s *Server) KeepInStore(ctx context.Context, ino Ino, keep bool) error {
	return s.do(ctx, func(ss *session) error {
		bctx, cancel := ss.bound(ctx)
		defer cancel()
		if err := ss.mover.Require(bctx); err != nil { // the flag belongs to the format of the pool
			return ss.waited(ctx, err, "asking for the pool's space")
		}
		for k := (keeping{ss: ss, keep: keep}); !k.done; {
			if err := ss.admit(ctx, slot.PieceBytes+admitSmall); err != nil {
				return err
			}
			err := ss.nodes.withInode(ctx, exclusive(uint64(ino)), func(n *node, in *layout.Inode) error { return k.step(ctx, n, in) })
			if err == errAwaitRoom {
				err = k.room.await(ctx, ss, uint64(ino))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// keeping is the progress of KeepInStore.
type keeping struct {
	ss         *session
	keep, done bool
	piece      uint64 // the next to move back
	room       admission
}

// step changes the flag, or moves one piece back.
func (k *keeping) step(ctx context.Context, n *node, in *layout.Inode) (err error) {
	t := k.ss.newTx()
	defer t.done()
	if (in.IsRegular() || in.IsDir()) && k.keep != (in.Flags&layout.FlagKeep != 0) {
		t.edit(n).Flags ^= layout.FlagKeep
		k.piece = 0
		return t.commit(ctx)
	}
	if k.done = !k.keep || in.MapPages == 0 || k.piece >= layout.DataBlocksMax/slot.PieceBlocks; k.done {
		return nil
	}
	if in.Flags&layout.FlagTruncating != 0 {
		return k.ss.finishTruncate(ctx, n)
	}
	var found bool
	if k.piece, found, err = n.data.NextPooled(ctx, k.piece); !found {
		return err
	}
	if _, err := k.room.take(ctx, k.ss, n, k.piece*slot.PieceBytes, (k.piece+1)*slot.PieceBytes, true); err != nil {
		return err
	}
	if err := t.blocks.Edit(ctx, &n.data, t.edit(n)).MoveBack(k.piece); err != nil {
		return err
	}
	return t.commit(ctx)
}
