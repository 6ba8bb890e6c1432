package reuse

import (
	"crypto/aes"
	"crypto/cipher"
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
	// List has the AES-GMAC of each block, with Salt as the key and a nonce of zeros.
	List []byte
}

// hasher computes the digests for one salt. GMAC is a universal hash: with a random key, two different blocks collide
// with a probability below 2^-119. It authenticates nothing here, so the nonce is constant.
type hasher struct {
	gcm   cipher.AEAD
	nonce []byte
}

func newHasher(salt []byte) (hasher, error) {
	key, err := aes.NewCipher(salt)
	if err != nil {
		return hasher{}, errors.New(errors.KindInvalid, "the salt of the digests: %w", err)
	}
	gcm, err := cipher.NewGCM(key)
	if err != nil {
		return hasher{}, err
	}
	return hasher{gcm: gcm, nonce: make([]byte, gcm.NonceSize())}, nil
}

func (h hasher) of(block []byte) digest { return digest(h.gcm.Seal(nil, h.nonce, nil, block)) }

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
