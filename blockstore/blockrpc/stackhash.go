package blockrpc

import (
	"context"
	"crypto/sha256"
	"encoding/binary"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/blockpb"
)

// hashStack returns the hash of a chunk in all views, or nil if no view has a block of it, and the applied index after
// the last read. For a chunk of one layer the hash is ChunkHash.
//
// The deletion of a snapshot merges layers and so changes the hash. It therefore counts as a change of every chunk.
func hashStack(ctx context.Context, src HashSource, id blockstore.ChunkID, minApplied uint64) (*blockpb.ChunkHash, uint64, error) {
	var hash []byte
	var lastDeletion uint64
	for from := blockstore.View(0); ; {
		l, err := src.ServeLayer(ctx, raftstore.LayerRequest{Chunk: id, From: from, MinApplied: minApplied})
		switch {
		case from != 0 && (errors.Is(err, errors.KindStale) || err == nil && l.LastDeletion != lastDeletion):
			from = 0
			continue
		case err != nil:
			return nil, 0, err
		case from == 0:
			hash, lastDeletion = ChunkHash(&l.ChunkData), l.LastDeletion
		default:
			hash = hashLayer(hash, &l.Layer)
		}
		if from = l.Next; from != 0 {
			continue
		}
		if hash == nil {
			return nil, l.Applied, nil
		}
		return &blockpb.ChunkHash{Vdisk: id.VDisk, Chunk: id.Chunk, Hash: hash, LastIndex: max(l.LastIndex, lastDeletion)}, l.Applied, nil
	}
}

// hashLayer extends the hash of the lower layers by l.
func hashLayer(below []byte, l *blockstore.Layer) []byte {
	h := sha256.New()
	for _, part := range [][]byte{below, binary.LittleEndian.AppendUint64(nil, uint64(l.From)), l.Holes, ChunkHash(&l.ChunkData)} {
		h.Write([]byte{byte(len(part))})
		h.Write(part)
	}
	return h.Sum(nil)
}
