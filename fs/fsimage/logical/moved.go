package logical

import (
	"bytes"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/pool/filemap"
	"dfs/wal"
)

// comparisonsMax is how many chunks are compared at a time. Each takes 2 MiB.
const comparisonsMax = 8

// chunkChange is a change that may include moves.
type chunkChange struct {
	blockstore.Change
	// moved has the written blocks that the older view has too, in pieces whose slot has changed. Only their bytes
	// show whether they differ.
	moved []byte
}

func anyBit(bitmap []byte) bool {
	return slices.ContainsFunc(bitmap, func(b byte) bool { return b != 0 })
}

// dropMoves takes the blocks that have only moved out of the changes. After an error some of them are left.
func (s Store) dropMoves(ctx context.Context, from, to blockstore.View, changes []chunkChange) error {
	s.Skip = nil // zeros in place of lost data must not compare as equal
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(comparisonsMax)
	for _, c := range changes {
		if anyBit(c.moved) {
			group.Go(func() error { return s.dropEqual(ctx, from, to, c) })
		}
	}
	return group.Wait()
}

// dropEqual leaves a chunk as it is if either view has lost a part of it.
func (s Store) dropEqual(ctx context.Context, from, to blockstore.View, c chunkChange) error {
	var plan readPlan
	for i, a := range addrsOf([]wal.Span{c.Span()}) {
		if HasBit(c.moved, uint64(i)) {
			plan.add(a, filemap.Pointer{}, nil)
		}
	}
	spans := plan.spans
	old := readBuffers.Get().(*[ReadBlocksMax * wal.BlockSize]byte)
	now := readBuffers.Get().(*[ReadBlocksMax * wal.BlockSize]byte)
	err := s.Read(ctx, from, spans, old[:])
	if err == nil {
		err = s.Read(ctx, to, spans, now[:])
	}
	if errors.Is(err, errors.KindCorrupt) {
		return nil
	} else if err != nil {
		return err
	}
	for i, a := range addrsOf(spans) {
		if at := i * wal.BlockSize; bytes.Equal(old[at:][:wal.BlockSize], now[at:][:wal.BlockSize]) {
			bit := a.Block - c.Span().Block
			c.Written[bit/8] &^= 1 << (bit % 8)
		}
	}
	readBuffers.Put(old)
	readBuffers.Put(now)
	return nil
}
