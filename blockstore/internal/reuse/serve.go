package reuse

import (
	"encoding/binary"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// PeerLayer is a verified layer, and the replica's position in the log after the read.
type PeerLayer struct {
	blockstore.Layer
	Applied      uint64
	LastDeletion uint64 // see blockstore.State.LastDeletion
}

// Layer is a PeerLayer whose Data lacks the blocks that the copier has.
type Layer struct {
	PeerLayer
	// Refs has a little-endian uint16 for each present block: n for the block with the n-th digest, or 0 for the next
	// block of Data. If Refs is empty, Data is complete.
	Refs     []byte
	Checksum uint32 // the CRC32C of the complete Data, if there are Refs
}

const (
	refBytes = 2
	inData   = 0 // the reference of a block that the copier lacks
)

// Each request repeats the digests, so a reply has many layers. It ends with the layer that reaches one of these limits.
const (
	replyBytes  = 1 << 20
	replyLayers = 256
	replyTime   = 2 * time.Second // far below the request's timeout, which a deep stack on a slow disk could exceed
)

// Serve returns one or more consecutive layers of a chunk, from snapshot from on. Without digests it returns exactly
// one, which is complete.
func Serve(have Digests, from blockstore.View, read func(from blockstore.View) (PeerLayer, error)) ([]Layer, error) {
	if len(have.List) == 0 {
		whole, err := read(from)
		if err != nil {
			return nil, err
		}
		return []Layer{{PeerLayer: whole}}, nil
	}
	refs, err := have.refs()
	if err != nil {
		return nil, err
	}
	h, err := newHasher(have.Salt)
	if err != nil {
		return nil, err
	}
	var reply []Layer
	for start, size := time.Now(), 0; ; {
		whole, err := read(from)
		switch {
		case len(reply) > 0 && errors.Is(err, errors.KindStale): // the error belongs to the next request's snapshot
			return reply, nil
		case err != nil:
			return nil, err
		}
		l := reduce(whole, h, refs)
		reply = append(reply, l)
		size += len(l.Data)
		isFull := size >= replyBytes || len(reply) == replyLayers || time.Since(start) >= replyTime
		if isFull || l.Next == 0 {
			return reply, nil
		}
		from = l.Next
	}
}

// reduce leaves out the blocks that have a reference.
func reduce(whole PeerLayer, h hasher, refs map[digest]uint16) Layer {
	l := Layer{PeerLayer: whole, Checksum: crc.Checksum(whole.Data)}
	var missing [][]byte
	for block := range slices.Chunk(whole.Data, wal.BlockSize) {
		ref := refs[h.of(block)]
		l.Refs = binary.LittleEndian.AppendUint16(l.Refs, ref)
		if ref == inData {
			missing = append(missing, block)
		}
	}
	l.Data = slices.Concat(missing...)
	return l
}
