package fs

import (
	"bytes"
	"context"

	"dfs/blockstore/damage"
	"dfs/fs/internal/correction"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// The caches hold decoded structures, and a commit writes only the bytes that differ from those. So the repairs of
// damaged blocks read and write past the caches.

// storedBlock is a block as the store has it.
type storedBlock struct {
	addr       wal.Addr
	data       []byte // zeros if it is absent or unreadable
	present    bool
	unreadable bool // no replica has a good copy
}

// readStored reads a block that the pinned lock id covers.
func (r *repair) readStored(ctx context.Context, id lockserver.LockID, a wal.Addr) (storedBlock, error) {
	if err := r.ss.flush(ctx, 0); err != nil {
		return storedBlock{}, err
	}
	results, err := r.ss.reader.read(damage.Report(ctx), []wal.Span{{VDisk: a.VDisk, Block: a.Block, Count: 1}}, r.ss.nodes.minIndex(id))
	if errors.Is(err, errors.KindCorrupt) {
		return storedBlock{addr: a, data: make([]byte, blockSize), present: true, unreadable: true}, nil
	} else if err != nil {
		return storedBlock{}, err
	}
	return storedBlock{addr: a, data: results[0].Data, present: results[0].Present[0]&1 != 0}, nil
}

// replace writes a whole block.
func (t *tx) replace(b storedBlock, data []byte) {
	t.op.Ranges = append(t.op.Ranges, wal.Range{Addr: b.addr, Data: data})
	if !b.present {
		t.delta++
	}
}

// commitStored makes t durable, and invalidates what the session has cached of the repaired inode.
func (r *repair) commitStored(ctx context.Context, t *tx) error {
	if err := t.commit(ctx); err != nil {
		return err
	}
	if n := r.n; n != nil {
		n.touched(t.gen)
		defer n.data.Invalidate()
		defer n.in.Store(nil)
	}
	return r.ss.flush(ctx, t.gen)
}

// checkFormat accepts a damaged superblock, but no newer one and no unfinished restore.
func (r *repair) checkFormat(ctx context.Context) error {
	return r.ss.nodes.do1(ctx, shared(layout.RootIno), func(root *node) error {
		r.ss.nodes.superIndex.Store(r.ss.nodes.minIndex(root.id()))
		b, err := r.readStored(ctx, root.id(), layout.SuperAddr())
		if err != nil {
			return err
		}
		return new(layout.Super).Correct(b.data)
	})
}

// rewriteSuper runs under the root's lock.
func (r *repair) rewriteSuper(ctx context.Context) (bool, error) {
	b, err := r.readStored(ctx, lockserver.LockID(layout.RootIno), layout.SuperAddr())
	if err != nil {
		return false, err
	}
	var super layout.Super
	if err := super.Correct(b.data); err != nil || bytes.Equal(super.Encode(), b.data) {
		return false, err
	}
	r.t.replace(b, super.Encode())
	return true, r.commitStored(ctx, r.t)
}

func (r *repair) correctPointers(ctx context.Context) (bool, error) {
	at := filemap.PageAt(r.Ino, filemap.Base+r.Page%filemap.PagesMax)
	b, err := r.readStored(ctx, r.n.id(), at.Addr)
	if err != nil {
		return false, err
	}
	page := correction.Pointers(at, b.data)
	if page == nil {
		return false, nil
	}
	r.t.replace(b, page)
	return true, r.commitStored(ctx, r.t)
}

// forgetSlot moves the slot's readable blocks to the store. It drops no slot, because the table has none to drop.
// The next check corrects the inode's counts.
func (r *repair) forgetSlot(ctx context.Context) (bool, error) {
	owner := slot.Owner{Ino: r.Ino, Piece: r.Slot.Piece}
	b, err := r.readStored(ctx, r.n.id(), filemap.PageOf(owner).Addr)
	if err != nil {
		return false, err
	}
	p, err := filemap.Get(b.data, owner)
	if err != nil || p.Mask == 0 || p.Ref != r.Slot.Ref {
		return false, err
	}
	if err := r.storeReadable(ctx, slot.Info{Ref: p.Ref, Owner: owner, Mask: p.Mask}); err != nil {
		return false, err
	}
	page := bytes.Clone(b.data)
	filemap.Set(page, owner, p.Without(p.Mask))
	r.t.replace(b, page)
	return true, r.commitStored(ctx, r.t)
}

// storeReadable adds the blocks of a slot that some pool disk has to the repair's record.
func (r *repair) storeReadable(ctx context.Context, s slot.Info) error {
	for _, block := range s.Mask.All() {
		read := slot.Data{Info: s, Blocks: [][]byte{make([]byte, blockSize)}}
		read.Mask = 1 << block
		switch err := r.ss.reader.readSlots(ctx, []slot.Data{read}, pool.Random); {
		case errors.Is(err, errors.KindStale):
			return nil
		case errors.Is(err, errors.KindCorrupt):
			continue
		case err != nil:
			return err
		}
		b, err := r.readStored(ctx, r.n.id(), layout.DataAddr(r.Ino, s.Piece*slot.PieceBlocks+uint64(block)))
		if err != nil {
			return err
		}
		if !b.present || b.unreadable { // a block in the store may be the later one
			r.t.replace(b, read.Blocks[0])
		}
	}
	return nil
}

func (r *repair) zeroPastEnd(ctx context.Context) (bool, error) {
	if in, err := r.ss.nodes.load(ctx, r.n); err != nil || r.Page*blockSize < in.Size {
		return false, unlessGone(err)
	}
	b, err := r.readStored(ctx, r.n.id(), layout.DataAddr(r.Ino, r.Page))
	if err != nil || !b.unreadable {
		return false, err
	}
	r.t.replace(b, b.data)
	return true, r.commitStored(ctx, r.t)
}

// readableOrphan decodes one slot of a damaged page, by copying it to an empty page. It is zero if the slot is invalid.
func readableOrphan(writer uint64, damaged []byte, slot int) layout.Orphan {
	page, place := layout.NewOrphanPage(writer), layout.OrphanSet(writer, 0, slot, layout.Orphan{})
	copy(page[place.Off:][:len(place.Data)], damaged[place.Off:])
	if orphans, err := layout.DecodeOrphans(writer, page); err == nil {
		return orphans[slot]
	}
	return layout.Orphan{}
}

// correctOrphans runs under the list's lock, which keeps an adoption out. The list's writer takes no lock, so only the
// wrong slots are written. If it takes one of those at this moment, the next check finds that orphan unlisted.
func (r *repair) correctOrphans(ctx context.Context) (bool, error) {
	id := lockserver.LockOrphans + lockserver.LockID(r.Writer)
	if err := r.ss.be.Clerk.Acquire(ctx, lockserver.Request{ID: id, Mode: lockserver.Exclusive}); err != nil {
		return false, err
	}
	defer r.ss.be.Clerk.Unpin(id)
	b, err := r.readStored(ctx, id, layout.OrphanAddr(r.Writer, r.Page))
	if err != nil || !b.present {
		return false, err
	}
	page := layout.NewOrphanPage(r.Writer)
	for i := range layout.OrphanSlots {
		o := readableOrphan(r.Writer, b.data, i)
		if err := r.ss.s.Given(ctx, Ino(o.Ino)); unlessGone(err) != nil {
			return false, err
		} else if err == nil && o.Ino != r.Ino {
			layout.SetOrphan(page, i, o)
		}
	}
	if bytes.Equal(page, b.data) {
		return false, nil
	}
	if b.unreadable {
		r.t.replace(b, page)
	} else {
		r.t.op.Ranges = append(r.t.op.Ranges, layout.DiffRanges(b.addr, b.data, page)...)
	}
	return true, r.commitStored(ctx, r.t)
}

// listOrphan leaves the freeing to whoever adopts this session's list.
func (r *repair) listOrphan(ctx context.Context) (bool, error) {
	if _, err := r.ss.nodes.load(ctx, r.n); unlessGone(err) != nil {
		return false, err
	}
	switch in := r.n.in.Load(); { // load hides an inode that is being freed
	case in != nil && in.Flags&layout.FlagOrphan != 0:
		r.t.addOrphan(r.Ino, layout.OrphanUnlinked)
	case in != nil && in.Flags&layout.FlagTruncating != 0:
		r.t.addOrphan(r.Ino, layout.OrphanTruncating)
	default:
		return false, nil
	}
	return true, r.t.commit(ctx)
}

// adjustUsed adds a difference, which stays right while mounts allocate.
func (r *repair) adjustUsed(ctx context.Context) (bool, error) {
	r.t.delta = r.Links
	return true, r.commitStored(ctx, r.t)
}
