package fs

import (
	"context"

	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// dropSlot drops a live slot unless its owner points to it. s.Mask has the stored blocks.
func (r *repair) dropSlot(ctx context.Context, s slot.Info) (bool, error) {
	if err := r.ss.flush(ctx, 0); err != nil {
		return false, err
	}
	// The page is read whatever the inode says, because a salvage keeps the map of a lost inode.
	p, err := r.storedPointer(ctx, s.Piece)
	if err != nil || p.Ref == s.Ref {
		return false, err
	}
	r.t.blocks.DropSlot(s)
	return true, r.t.commit(ctx)
}

func (r *repair) storedPointer(ctx context.Context, piece uint64) (filemap.Pointer, error) {
	page, err := r.t.vdisk(ctx, r.n).Get(filemap.Block(piece))
	if err != nil {
		return filemap.Pointer{}, err
	}
	return filemap.Get(page, slot.Owner{Ino: r.Ino, Piece: piece})
}

// punchLost turns the blocks of s.Mask into holes, if the file still has them in that slot.
func (r *repair) punchLost(ctx context.Context, s slot.Info) (bool, error) {
	if _, err := r.ss.nodes.load(ctx, r.n); errors.Is(err, errors.KindStale) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if p, err := r.n.data.Pointer(ctx, s.Piece); err != nil || p.Ref != s.Ref || p.Mask&s.Mask == 0 {
		return false, err
	}
	e, err := r.t.modify(ctx, r.n, false, nil)
	if err != nil {
		return false, err
	}
	if err := e.Discard(s.Piece, s.Mask); err != nil {
		return false, err
	}
	return true, r.t.commit(ctx)
}

// clearPointers makes holes of the blocks behind the file's damaged pointers.
func (r *repair) clearPointers(ctx context.Context) (bool, error) {
	if _, err := r.ss.nodes.load(ctx, r.n); err != nil {
		return false, unlessGone(err)
	}
	return r.t.clearDamage(ctx, r.n, 0)
}

// clearDamage commits contents.Edit.ClearDamage in an empty tx. n is loaded, and locked exclusive. The flush afterwards
// keeps the queue of direct writes from rewriting the record.
func (t *tx) clearDamage(ctx context.Context, n *node, keep uint64) (cleared bool, err error) {
	ss := t.ss
	source := contentsSource{ss}
	if gen := wal.Gen(n.lastGen.Load()); gen != 0 {
		if err := source.Flush(ctx, n.ino, gen); err != nil {
			return false, err
		}
	}
	t.mayOverdraw = true
	in := t.edit(n)
	if changed, err := t.blocks.Edit(ctx, &n.data, in).ClearDamage(keep); err != nil || !changed {
		return false, err
	}
	if visible := keep*blockSize < in.Size; visible {
		ss.stampChange(in, true)
	}
	if err := t.commit(ctx); err != nil {
		return false, err
	}
	n.data.Reset()
	err = source.Flush(ctx, n.ino, t.gen)
	return err == nil, err
}

// adjustZeros adds a difference, which stays right while mounts allocate.
func (r *repair) adjustZeros(ctx context.Context) (bool, error) {
	r.t.blocks.AddZeros(r.Links)
	return true, r.t.commit(ctx)
}
