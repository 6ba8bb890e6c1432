package direct

import (
	"fmt"
	"slices"

	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// The file server has checked each operation. But an entry may wait for seconds, and Rewrite edits its pointer and inodes.

func (e *entry) noteOwners() {
	for owner := range contents.Owners(&e.Op) {
		if !slices.Contains(e.owners, owner) {
			e.owners = append(e.owners, owner)
		}
	}
}

func (q *Queue) commitVerified(e *entry) (wal.Gen, error) {
	if q.hasFailedCheck() {
		return 0, errors.Of(errors.KindSessionEnded)
	}
	if err := e.encodeInodes(); err != nil {
		return 0, q.fail(err)
	}
	if err := e.verify(); err != nil {
		return 0, q.fail(err)
	}
	return q.log.Commit(&e.Op)
}

// verify checks the record's addresses, and the pointer that setPointer has given it.
func (e *entry) verify() error {
	mayChange := func(owner uint64) bool { return slices.Contains(e.owners, owner) }
	if err := contents.VerifyAddresses(&e.Op, mayChange); err != nil || !e.pooled {
		return err
	}
	piece := slot.Owner{Ino: e.Files[0].New.Ino, Piece: e.Files[0].First}
	var page [slot.BlockSize]byte
	for _, r := range e.Ranges {
		if r.Addr == layout.DataAddr(piece.Ino, filemap.Block(piece.Piece)) {
			copy(page[min(r.Off, slot.BlockSize):], r.Data)
		}
	}
	p, err := filemap.Get(page[:], piece)
	if err == nil && p.Mask == 0 {
		return fmt.Errorf("a write to piece %d of inode %d has lost its pointer", piece.Piece, piece.Ino)
	}
	return err
}
