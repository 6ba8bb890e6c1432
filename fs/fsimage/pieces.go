package fsimage

import (
	"context"

	"dfs/pool/filemap"
	"dfs/pool/slot"
)

// Pieces finds the pieces of files in the pool. It keeps the last map page, and is not safe for concurrent use.
type Pieces struct {
	read func(filemap.PageAddr) ([]byte, error)
	at   filemap.PageAddr
	page []byte
	err  error // of the read of that page
}

// Pieces returns a reader of the image's maps.
func (im Image) Pieces(ctx context.Context) *Pieces {
	return &Pieces{read: func(at filemap.PageAddr) ([]byte, error) { return im.ReadSpan(ctx, at.Span()) }}
}

// Page returns a page of a map. An absent page has no pointers.
func (p *Pieces) Page(at filemap.PageAddr) ([]byte, error) {
	if at != p.at {
		p.at = at
		p.page, p.err = p.read(at)
	}
	return p.page, p.err
}

// Pointer says which blocks of a piece are in the pool. With an error it says that none is.
func (p *Pieces) Pointer(o slot.Owner) (filemap.Pointer, error) {
	page, err := p.Page(filemap.PageOf(o))
	if err != nil {
		return filemap.Pointer{}, err
	}
	return filemap.Get(page, o)
}
