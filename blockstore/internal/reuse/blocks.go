package reuse

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"

	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const saltBytes = 16

// Blocks holds the copier's blocks of one chunk in memory, because storing the first layer drops them from the device.
type Blocks struct {
	hasher  hasher
	digests Digests
	blocks  [][]byte // in the order of digests.List
	known   map[digest]bool
}

// NewBlocks returns an empty set with a new salt.
func NewBlocks() *Blocks {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt)  // it never returns an error
	h, _ := newHasher(salt) // the size is valid
	return &Blocks{hasher: h, digests: Digests{Salt: salt}, known: map[digest]bool{}}
}

// Add copies a block into the set, unless the set has an equal one.
func (b *Blocks) Add(block []byte) {
	d := b.hasher.of(block)
	if b.known[d] {
		return
	}
	b.known[d] = true
	b.digests.List = append(b.digests.List, d[:]...)
	b.blocks = append(b.blocks, bytes.Clone(block))
}

// Bytes returns the size of the blocks.
func (b *Blocks) Bytes() int { return len(b.blocks) * wal.BlockSize }

// Digests returns what the source needs to know of the blocks.
func (b *Blocks) Digests() Digests { return b.digests }

// Rebuild returns the layer as the source has read it. KindInvalid if l and the blocks do not add up to that.
func (b *Blocks) Rebuild(l Layer) (PeerLayer, error) {
	if len(l.Refs) == 0 {
		return l.PeerLayer, nil
	}
	data, ok := b.resolve(l)
	if !ok || crc.Checksum(data) != l.Checksum {
		return PeerLayer{}, errors.New(errors.KindInvalid,
			"the fetched and the local blocks do not add up to layer %d of chunk %v", l.Birth, l.ChunkID)
	}
	l.Data = data
	return l.PeerLayer, nil
}

// resolve returns the blocks that the references stand for.
func (b *Blocks) resolve(l Layer) (data []byte, ok bool) {
	count := len(l.Refs) / refBytes
	if count > int(l.Span().Count) {
		return nil, false
	}
	data = make([]byte, 0, count*wal.BlockSize)
	fetched := l.Data
	for i := range count {
		switch ref := int(binary.LittleEndian.Uint16(l.Refs[i*refBytes:])); {
		case ref == inData && len(fetched) >= wal.BlockSize:
			data = append(data, fetched[:wal.BlockSize]...)
			fetched = fetched[wal.BlockSize:]
		case ref != inData && ref <= len(b.blocks):
			data = append(data, b.blocks[ref-1]...)
		default:
			return nil, false
		}
	}
	return data, len(fetched) == 0
}
