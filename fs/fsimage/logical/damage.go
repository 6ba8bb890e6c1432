package logical

import (
	"context"
	"encoding/binary"
	stderrors "errors"
	"slices"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// A damaged pointer does not say which blocks it had, but the inode says how many all pointers have. So the damaged
// pointers are shown with as many blocks of zeros as are missing, and a restored inode agrees with its blocks.

// skip reports a part of a file that cannot be read, or fails if the Store skips nothing.
func (s Store) skip(span wal.Span) error {
	if s.Skip == nil {
		return errors.New(errors.KindCorrupt, "the cluster has lost data of inode %d at offset %d; run dfs fsck",
			span.VDisk, span.Block*wal.BlockSize)
	}
	return s.Skip(span)
}

func pieceSpan(o slot.Owner) wal.Span {
	return wal.Span{VDisk: o.Ino, Block: o.Piece * slot.PieceBlocks, Count: slot.PieceBlocks}
}

// eachPage is ReadEach that passes nil for a page that no replica has intact. f may get a page twice.
func eachPage(ctx context.Context, r blockstore.Reader, addrs []wal.Addr, f func(i int, page []byte) error) error {
	err := ReadEach(ctx, r, 0, addrs, f)
	if !errors.Is(err, errors.KindCorrupt) {
		return err
	}
	for i := range addrs {
		err := ReadEach(ctx, r, 0, addrs[i:i+1], func(_ int, page []byte) error { return f(i, page) })
		if errors.Is(err, errors.KindCorrupt) {
			err = f(i, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// pointerIn decodes a pointer of a page from eachPage.
func pointerIn(page []byte, o slot.Owner) (p filemap.Pointer, damaged bool, err error) {
	if page == nil {
		return p, true, nil
	}
	p, err = filemap.Get(page, o)
	if errors.Is(err, errors.KindCorrupt) {
		return p, true, nil
	}
	return p, false, err
}

// surveyPages is ReadPages that leaves damaged pointers empty, and sets Page.unknown for them.
func surveyPages(ctx context.Context, r blockstore.Reader, addrs []wal.Addr) ([]*Page, error) {
	pages := make([]*Page, len(addrs))
	return pages, eachPage(ctx, r, addrs, func(n int, block []byte) error {
		p := emptyPage(addrs[n])
		pages[n] = p
		damaged, err := p.decodeIntact(block)
		if err != nil || damaged == nil {
			return err
		}
		return flow.Bounded(ctx, func(ctx context.Context) error { return p.markUnknown(ctx, r, damaged) })
	})
}

// decodeIntact sets the intact pointers of a page from eachPage, and returns the pieces of the others.
func (p *Page) decodeIntact(block []byte) (damaged []slot.Owner, err error) {
	if block == nil {
		for i := range p.Pointers {
			damaged = append(damaged, p.Owner(i))
		}
		return damaged, nil
	}
	for e, err := range p.Entries(block) {
		switch {
		case err == nil:
			*p.Of(e.Owner) = e.Pointer
		case errors.Is(err, errors.KindCorrupt):
			damaged = append(damaged, e.Owner)
		default:
			return nil, err
		}
	}
	return damaged, nil
}

func (p *Page) markUnknown(ctx context.Context, r blockstore.Reader, damaged []slot.Owner) error {
	covered := p.Covered()
	stored, _, err := r.Presence(ctx, covered, 0)
	if err != nil {
		return err
	}
	p.unknown = map[slot.Owner]slot.Mask{}
	for _, o := range damaged {
		firstBit := pieceSpan(o).Block - covered.Block
		p.unknown[o] = ^slot.Mask(binary.LittleEndian.Uint64(stored[firstBit/8:]))
	}
	return nil
}

// paddedPages is surveyPages with zeros in the damaged pointers.
func (s Store) paddedPages(ctx context.Context, v blockstore.View, addrs []wal.Addr) ([]*Page, error) {
	pages, err := surveyPages(ctx, s.Reader.At(v), addrs)
	if err != nil {
		return nil, err
	}
	var padded []*Page // of one file
	for i, p := range pages {
		if p.unknown == nil {
			continue
		}
		if len(padded) == 0 || padded[0].VDisk != p.VDisk {
			if padded, err = s.padFile(ctx, v, p.VDisk); err != nil {
				return nil, err
			}
		}
		if at := slices.IndexFunc(padded, func(other *Page) bool { return other.Addr == p.Addr }); at >= 0 {
			pages[i] = padded[at]
		}
	}
	return pages, nil
}

var errNextFile = stderrors.New("the listing has passed the file")

// padFile returns the damaged pages of a file, with the missing blocks at the first places where they may have been.
func (s Store) padFile(ctx context.Context, v blockstore.View, ino uint64) (damaged []*Page, err error) {
	var missing uint64
	err = EachInode(ctx, s.Reader.At(v), 0, []uint64{ino}, func(_ int, in *layout.Inode) error {
		if in != nil {
			missing = in.Pooled
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = s.ChangedPages(ctx, 0, v, ino, func(addrs []wal.Addr) error {
		own := slices.DeleteFunc(addrs, func(a wal.Addr) bool { return a.VDisk != ino })
		pages, err := surveyPages(ctx, s.Reader.At(v), own)
		if err != nil {
			return err
		}
		for _, p := range pages {
			missing -= min(missing, p.Pooled())
			if p.unknown != nil {
				damaged = append(damaged, p)
			}
		}
		if len(own) < len(addrs) {
			return errNextFile
		}
		return nil
	})
	if err != nil && !stderrors.Is(err, errNextFile) {
		return nil, err
	}
	for _, p := range damaged {
		missing = p.pad(missing)
	}
	return damaged, nil
}

// pad adds up to so many blocks of zeros to the damaged pointers, and returns how many are left.
func (p *Page) pad(blocks uint64) uint64 {
	for i := range p.Pointers {
		for _, block := range p.unknown[p.Owner(i)].All() {
			if blocks == 0 {
				return 0
			}
			p.Pointers[i].Zeros |= 1 << block
			blocks--
		}
	}
	return blocks
}

// readStored is readInto that skips the blocks of regular files that no replica has intact.
func (s Store) readStored(ctx context.Context, v blockstore.View, spans []wal.Span, blocks [][]byte) error {
	err := readInto(ctx, s.Reader.At(v), 0, spans, blocks)
	if !errors.Is(err, errors.KindCorrupt) || s.Skip == nil {
		return err
	}
	for i, a := range addrsOf(spans) {
		one := wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}
		err := readInto(ctx, s.Reader.At(v), 0, []wal.Span{one}, blocks[i:i+1])
		if errors.Is(err, errors.KindCorrupt) && s.isFileData(ctx, v, one) {
			clear(blocks[i])
			err = s.Skip(one)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s Store) isFileData(ctx context.Context, v blockstore.View, span wal.Span) bool {
	if !IsContent(span) {
		return false
	}
	regular, err := s.Regular(ctx, v, []uint64{span.VDisk})
	return err == nil && regular[0]
}

// readPooled skips the slots that no disk has intact. A disk that does not reply is an error.
func (s Store) readPooled(ctx context.Context, slots []slot.Data) error {
	opt := pool.GetOptions{OutageLimit: s.OutageLimit}
	err := flow.Bounded(ctx, func(ctx context.Context) error { return s.Pool.Get(ctx, slots, opt) })
	if !errors.Is(err, errors.KindCorrupt) || s.Skip == nil {
		return err
	}
	if len(slots) == 1 {
		for _, block := range slots[0].Blocks {
			clear(block)
		}
		return s.Skip(pieceSpan(slots[0].Owner))
	}
	for one := range slices.Chunk(slots, 1) {
		if err := s.readPooled(ctx, one); err != nil {
			return err
		}
	}
	return nil
}
