package correction

import (
	"bytes"

	"dfs/internal/base/errors"
	"dfs/pool/filemap"
)

// Pointers returns a copy of a map page in which each pointer with one flipped bit is right again, or nil if there is no
// such pointer. The pointer's checksum tells the bit. Other damage passes for a flipped bit once in 2^24 times.
func Pointers(at filemap.PageAddr, page Block) []byte {
	var fresh []byte
	for e, err := range at.Entries(page) {
		if !errors.Is(err, errors.KindCorrupt) {
			continue
		}
		if fresh == nil {
			fresh = bytes.Clone(page)
		}
		FlipUntil(fresh[e.Owner.Piece%filemap.PerPage*filemap.PointerBytes:][:filemap.PointerBytes], func() bool {
			_, err := filemap.Get(fresh, e.Owner)
			return !errors.Is(err, errors.KindCorrupt)
		})
	}
	if bytes.Equal(fresh, page) {
		return nil
	}
	return fresh
}
