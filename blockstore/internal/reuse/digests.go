package reuse

import (
	"crypto/sha256"
	"math"

	"dfs/internal/base/errors"
)

// DigestBytes is the size of a block's digest.
const DigestBytes = 16

type digest [DigestBytes]byte

// Digests names the blocks that the copier has. The zero value names none.
type Digests struct {
	// Salt is drawn anew for each chunk, so that no user can prepare two blocks with one digest.
	Salt []byte
	// List has the first DigestBytes of SHA-256(Salt, block) for each block.
	List []byte
}

func (d Digests) of(block []byte) digest {
	var sum [sha256.Size]byte
	h := sha256.New()
	h.Write(d.Salt)
	h.Write(block)
	return digest(h.Sum(sum[:0]))
}

// refs returns the reference for each digest; see Layer.Refs.
func (d Digests) refs() (map[digest]uint16, error) {
	if len(d.List)%DigestBytes != 0 || len(d.List)/DigestBytes > math.MaxUint16 {
		return nil, errors.New(errors.KindInvalid, "%d bytes are not a list of digests", len(d.List))
	}
	refs := make(map[digest]uint16, len(d.List)/DigestBytes)
	for i := range len(d.List) / DigestBytes {
		refs[digest(d.List[i*DigestBytes:])] = uint16(i + 1)
	}
	return refs, nil
}
