package autocheck

import (
	"context"
	"fmt"
	"os"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/durable"
	"dfs/wal"
)

const (
	asideBytesMax = 64 << 20 // of all files in Member.Dir
	asideFreeMin  = 1 << 30  // bytes of the store's disk
)

// setAside saves what a repair is about to overwrite, without the snapshots' versions. The majority may be a bad member
// and one that has copied from it. dfs never reads or removes these files.
func (m *Member) setAside(ctx context.Context, withState bool, chunks []blockstore.ChunkID) error {
	if m.Replica.Status().DeviceFreeBytes < asideFreeMin {
		return errors.New(errors.KindNoSpace, "the disk is nearly full")
	}
	if withState {
		index, state, err := m.Replica.Auditor().State(ctx)
		if err != nil {
			return err
		}
		if err := saveBounded(m.Dir, fmt.Sprintf("state-index-%d", index), state); err != nil {
			return err
		}
	}
	for _, id := range chunks {
		if err := saveChunk(ctx, m.Replica, m.Dir, id.Span()); err != nil {
			return err
		}
	}
	return nil
}

func saveChunk(ctx context.Context, replica *raftstore.Node, dir string, span wal.Span) error {
	read, index, err := replica.ReadLocal(ctx, []wal.Span{span}, 0)
	if err != nil {
		return err
	}
	return saveBounded(dir, fmt.Sprintf("vdisk-%#x-block-%d-index-%d", span.VDisk, span.Block, index), read[0].Data)
}

func saveBounded(dir, name string, content []byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	size := int64(len(content))
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			size += info.Size()
		}
	}
	if size > asideBytesMax {
		return errors.New(errors.KindNoSpace, "%s would have more than %d MiB", dir, asideBytesMax>>20)
	}
	return durable.WriteFile(dir, name, content)
}
