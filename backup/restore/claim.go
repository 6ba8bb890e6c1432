package restore

import (
	"context"
	"fmt"
	"math"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/wire/snapshotpb"
	"dfs/lockserver"
	"dfs/wal"
)

// claim prepares the cluster for a backup of the given number of blocks.
func (l *loader) claim(ctx context.Context, blocks uint64, report flow.Reporter) error {
	if err := l.withRootLocked(ctx, func(minIndex uint64) error { return l.mark(ctx, blocks, minIndex, report) }); err != nil {
		return err
	}
	if err := flow.Bounded(ctx, l.FenceOthers); err != nil {
		return err
	}
	if err := l.dropSlots(ctx); err != nil {
		return err
	}
	err := logical.Store{Reader: l.Reader}.StoredChanges(ctx, 0, blockstore.Live, nil, func(c blockstore.Change) error {
		span := c.Span()
		if span.VDisk == layout.SuperVDisk && span.Block == 0 {
			return nil
		}
		return l.write(ctx, step{archive.Extent{Kind: archive.Trim, Span: span}, logical.CountBits(c.Written, 0, span.Count)})
	})
	if err != nil {
		return err
	}
	l.used = 0
	return l.flush(ctx)
}

// withRootLocked calls f under the lock that guards the superblock, with the least index at which f may read.
func (l *loader) withRootLocked(ctx context.Context, f func(minIndex uint64) error) error {
	root := lockserver.LockID(layout.RootIno)
	if err := flow.Bounded(ctx, func(ctx context.Context) error {
		return l.Clerk.Acquire(ctx, lockserver.Request{ID: root, Mode: lockserver.Exclusive})
	}); err != nil {
		return err
	}
	defer l.Clerk.Unpin(root)
	return f(max(l.Clerk.MinIndex(root), l.Store.LastIndex()))
}

// mark replaces the superblock by the mark of an unfinished restore, if the cluster is empty and large enough.
func (l *loader) mark(ctx context.Context, blocks, minIndex uint64, report flow.Reporter) error {
	space, err := flow.Fetch(ctx, l.Store.Space)
	if err != nil {
		return err
	}
	super, err := fsimage.OfCluster(l.Store, minIndex).ReadSpan(ctx, wal.Span{VDisk: layout.SuperVDisk, Count: 1})
	if err != nil {
		return err
	}
	_, state := layout.DecodeSuper(super)
	unformatted := errors.Is(state, errors.KindNotExist) && space.UsedBlocks == 0
	switch {
	case errors.Is(state, errors.KindBusy):
		report.Noticef("the cluster holds an unfinished restore; starting again")
	case state != nil && !unformatted:
		return notEmpty("it holds data whose superblock cannot be read")
	default:
		if err := l.checkEmpty(ctx, minIndex); err != nil {
			return err
		}
	}
	l.capacity = space.CapacityBlocks
	if room := l.capacity + l.poolSpace.Used + l.poolSpace.Available; l.capacity > 0 && blocks > room {
		if l.poolSpace.Enabled && !l.poolSpace.Writable {
			return errors.New(errors.KindNoSpace, "the backup needs the pool, which takes no writes now; see dfs pool status")
		}
		const blocksPerMiB = 1 << 20 / wal.BlockSize
		return errors.New(errors.KindNoSpace, "the cluster is too small: the backup needs %d MiB, and the capacity is %d MiB",
			(blocks+blocksPerMiB-1)/blocksPerMiB, room/blocksPerMiB)
	}
	l.marked = true
	return l.writeSuper(ctx, restoringMark(), !unformatted)
}

func restoringMark() []byte { return (&layout.Super{Features: layout.FeatureRestoring}).Encode() }

// writeSuper makes a superblock durable. replaces says whether the store has one.
func (l *loader) writeSuper(ctx context.Context, super []byte, replaces bool) error {
	s := step{Kind: archive.Data, VDisk: layout.SuperVDisk, Count: 1, Data: super}
	if replaces {
		s.present = 1
	}
	if err := l.write(ctx, s); err != nil {
		return err
	}
	return l.flush(ctx)
}

func notEmpty(why string) error {
	return errors.New(errors.KindNotEmpty, "the cluster is not empty: %s; restore into a new cluster, "+
		"or take single paths out of the backup with dfs backup extract", why)
}

// checkEmpty accepts a store without snapshots whose only linked inode is an empty root. Unlinked inodes do not count,
// because each thin client's session is one.
func (l *loader) checkEmpty(ctx context.Context, minIndex uint64) error {
	for block := uint64(0); ; {
		var results []blockstore.ReadResult
		if err := flow.Bounded(ctx, func(ctx context.Context) (err error) {
			if block, err = l.Store.SkipAbsent(ctx, layout.TableVDiskBit, block, minIndex); err != nil || block == math.MaxUint64 {
				return err
			}
			span := wal.Span{VDisk: layout.TableVDiskBit, Block: block, Count: blockstore.ChunkBlocks}
			results, _, err = l.Store.Read(ctx, []wal.Span{span}, minIndex)
			return err
		}); err != nil {
			return err
		}
		if results == nil {
			break
		}
		for i := range uint64(blockstore.ChunkBlocks) {
			if holdsFiles(block+i, results[0].Data[i*wal.BlockSize:][:wal.BlockSize]) {
				return notEmpty("it has files")
			}
		}
		block += blockstore.ChunkBlocks
	}
	snapshots, err := logical.Store{Reader: l.Reader}.Snapshots(ctx)
	for _, s := range snapshots {
		if snapshotpb.OwnerOf(s.Name) == 0 {
			return notEmpty(fmt.Sprintf("it has snapshots, such as %q", s.Name))
		}
	}
	return err
}

func holdsFiles(ino uint64, block []byte) bool {
	in, err := layout.DecodeInode(ino, block)
	switch {
	case err != nil:
		return !errors.Is(err, errors.KindNotExist)
	case ino == layout.RootIno:
		return in.Dir.Entries > 0
	}
	return in.Nlink > 0
}
