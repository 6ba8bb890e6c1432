// Package logical shows snapshots as if the cluster had no pool. Pooled blocks appear at their addresses in their
// files. Map pages do not appear, and inodes have no trace of a map. So a backup does not depend on where data lies.
package logical

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/pool"
	"dfs/wal"
)

// ReadBlocksMax is the most blocks that one Read takes.
const ReadBlocksMax = 256

// Store reads a cluster's snapshots. It is safe for concurrent use, and bounds each of its calls to the cluster.
type Store struct {
	Reader blockstore.SnapshotReader
	Pool   pool.Reader // nil if the cluster has no pool
	// OutageLimit is that of pool.GetOptions.
	OutageLimit time.Duration
	// LastRevival returns a log index after which no slot of the pool was revived. It is nil if that is unknown.
	LastRevival func(context.Context) (uint64, error)
	// Skip gets each span of a regular file with data that the cluster has lost. That data reads as zeros. Calls may
	// be concurrent, and spans may repeat. If Skip is nil, Read and Changes fail there with KindCorrupt.
	Skip func(wal.Span) error
	// Wanted narrows Changes and MapChanges, which read nothing for the rest. It gets spans of whole chunks, and
	// reports whether any of them is wanted. If it is nil, all are.
	Wanted func(wal.Span) bool
}

func (s Store) wants(span wal.Span) bool { return s.Wanted == nil || s.Wanted(span) }

// Snapshots lists the snapshots, oldest first.
func (s Store) Snapshots(ctx context.Context) ([]blockstore.Snapshot, error) {
	return flow.Fetch(ctx, s.Reader.Snapshots)
}

// Image returns the file system of a snapshot.
func (s Store) Image(v blockstore.View) fsimage.Image {
	return fsimage.Image{Read: func(ctx context.Context, spans []wal.Span) ([][]byte, error) {
		data, parts := make([]byte, countBlocks(spans)*wal.BlockSize), make([][]byte, len(spans))
		err := s.Read(ctx, v, spans, data)
		for i, span := range spans {
			parts[i], data = data[:span.Count*wal.BlockSize], data[span.Count*wal.BlockSize:]
		}
		return parts, err
	}}
}

// Regular reports for each inode whether it is a regular file. A free or damaged inode is not.
func (s Store) Regular(ctx context.Context, v blockstore.View, inos []uint64) ([]bool, error) {
	regular := make([]bool, len(inos))
	return regular, EachInode(ctx, s.Reader.At(v), 0, inos, func(i int, in *layout.Inode) error {
		regular[i] = in != nil && in.IsRegular()
		return nil
	})
}

// InodesPastDamage returns some inodes of a view, with nil for one that is free or damaged, and the damaged ones' numbers.
func (s Store) InodesPastDamage(ctx context.Context, v blockstore.View, inos []uint64,
) (inodes []*layout.Inode, damaged map[uint64]bool, _ error) {
	inodes, damaged = make([]*layout.Inode, len(inos)), map[uint64]bool{}
	return inodes, damaged, eachPage(ctx, s.Reader.At(v), inodeAddrs(inos), func(i int, block []byte) error {
		in, err := layout.DecodeInode(inos[i], block) // it refuses a nil block
		if err == nil {
			inodes[i] = in
		} else if !errors.Is(err, errors.KindNotExist) {
			damaged[inos[i]] = true
		}
		return nil
	})
}

func inodeAddrs(inos []uint64) []wal.Addr {
	addrs := make([]wal.Addr, len(inos))
	for i, ino := range inos {
		addrs[i] = layout.InodeAddr(ino)
	}
	return addrs
}

// EachInode is ReadEach for inodes. It passes nil for one that is free or cannot be decoded, because a backup and its
// restore copy such a block as it is, for fsck to see.
func EachInode(ctx context.Context, r blockstore.Reader, minIndex uint64, inos []uint64,
	f func(i int, in *layout.Inode) error,
) error {
	return ReadEach(ctx, r, minIndex, inodeAddrs(inos), func(i int, block []byte) error {
		in, err := layout.DecodeInode(inos[i], block)
		if err != nil {
			return f(i, nil)
		}
		return f(i, in)
	})
}

// Formatted returns why a snapshot has no file system: KindNotExist before the first mount, and KindBusy during a
// restore. A damaged superblock counts as a file system.
func (s Store) Formatted(ctx context.Context, v blockstore.View) (whyNot, err error) {
	super := make([]byte, wal.BlockSize)
	if err := s.Read(ctx, v, []wal.Span{{VDisk: layout.SuperVDisk, Count: 1}}, super); err != nil {
		return nil, err
	}
	if _, err := layout.DecodeSuper(super); errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindBusy) {
		return err, nil
	}
	return nil, nil
}
