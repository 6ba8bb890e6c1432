// Package restore loads backups of any format into an empty cluster.
package restore

import (
	"context"

	"dfs/backup/archive"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/vocab/leaveout"
	"dfs/node/maintenance"
	"dfs/wal"
)

// Source calls apply for a full backup, and then for each incremental one that follows it.
type Source func(apply func(Backup) error) error

// Backup is the blocks of one backup. Its frames name each address at most once, in any order.
type Backup struct {
	Header archive.Header
	Frames func(ctx context.Context, emit func(Frame) error) error
	// IsLost reports whether an extent of zeros stands for lost data. Only the last backup may have it.
	IsLost func(wal.Span) bool
	// LeftOut has the files that the restore removes. Only a full backup that no other follows may have it.
	LeftOut archive.LeftOut
}

func (b Backup) hasLost(e archive.Extent) bool {
	return b.IsLost != nil && e.Kind == archive.Zero && logical.IsContent(e.Span) && b.IsLost(e.Span)
}

// Frame returns some ascending extents. Several frames run at once.
type Frame func(context.Context) ([]archive.Extent, error)

// Result describes a finished restore.
type Result struct {
	Header  archive.Header // of the last backup
	Backups int
	Written uint64                // bytes of blocks
	Lost    map[uint64][]wal.Span // by inode: the zeros that stand for lost data
	Index   uint64                // in the cluster's log; it covers the whole restore
	LeftOut leaveout.Totals       // the files that the backup has left out, and that the cluster therefore lacks
}

// restore is one call of Run.
type restore struct {
	target *loader
	report flow.Reporter
	result Result
	kept   sessionBlocks
	pooler *pooler // nil without a pool
	begun  bool    // the target is marked and wiped
	quotas bool    // some inode had a label

	leftOut archive.LeftOut
	dropped uint64 // blocks with the attributes of those files
}

// Run writes a chain into a cluster that is empty or holds an unfinished restore:
//
//  1. Take the maintenance lock, and decode the first frame. An unusable backup or key has changed nothing so far.
//  2. Check that the cluster is empty, and replace the superblock by a mark. No file server can attach from now on.
//  3. Fence all other sessions, which may hold cached blocks and unused inode numbers. Trim all blocks but the mark,
//     and drop all slots.
//  4. Apply each backup, except for the superblock and the orphan lists. With a pool, bulk data goes straight to
//     slots, and afterwards the inodes get the counts of their maps.
//  5. Remove the files that the backup has left out, and rename those of which it has lost data. Rebuild the ledger
//     of quotas. Use up the inode numbers that the old cluster had given out.
//  6. Put the orphans on this session's list, so that the leader frees them once the session has ended.
//  7. Write the superblock.
//
// The records of a session apply in order, so the mark stays until everything else is durable. The caller closes the
// session, and must report that it leaves an orphan list.
func Run(ctx context.Context, target Target, source Source, report flow.Reporter) (Result, error) {
	waiting := func() { report.Noticef("waiting for another restore or repair to end") }
	if err := maintenance.Lock(ctx, target.Clerk, waiting); err != nil {
		return Result{}, err
	}
	r := &restore{target: &loader{Target: target}, report: report, result: Result{Lost: map[uint64][]wal.Span{}}}
	if err := r.findPool(ctx); err != nil {
		return Result{}, err
	}
	err := source(func(in Backup) error { return r.apply(ctx, in) })
	if err == nil {
		err = r.finish(ctx)
		r.result.Index = target.Store.LastIndex()
	}
	if err != nil && r.target.marked {
		err = errors.New(errors.KindOf(err),
			"%w; the restore is unfinished, so the cluster cannot be mounted until dfs restore is run again", err)
	}
	return r.result, err
}

func (r *restore) findPool(ctx context.Context) error {
	l := r.target
	if l.Pool == nil {
		return nil
	}
	return flow.Bounded(ctx, func(ctx context.Context) error {
		figures, err := l.Pool.ClusterSpace(ctx, false)
		l.poolSpace = figures.Pool
		if l.poolSpace.Enabled {
			r.pooler = &pooler{loader: l, slots: newSlotWriter(l.Pool, l.Log)}
			l.OnRecall(r.pooler.slots.recall)
		}
		return err
	})
}

func (r *restore) apply(ctx context.Context, in Backup) (err error) {
	r.leftOut = in.LeftOut
	r.result.LeftOut = in.LeftOut.Totals()
	if r.pooler == nil {
		err = r.eachStep(ctx, in, r.target.write)
	} else {
		err = flow.Pipeline(ctx, func(ctx context.Context, emit func(*batch) error) error {
			b := batcher{emit: emit, full: in.Header.Full()}
			if err := r.eachStep(ctx, in, b.add); err != nil {
				return err
			}
			return b.flush()
		}, r.pooler.send, r.pooler.apply)
	}
	if err != nil {
		return err
	}
	if !r.begun {
		return errors.New(errors.KindCorrupt, "the backup is damaged: it has no blocks")
	}
	r.result.Header = in.Header
	r.result.Backups++
	return r.target.flush(ctx) // the next backup asks which blocks are present
}

// eachStep decodes a backup, and calls write for the steps that can be written as they come.
func (r *restore) eachStep(ctx context.Context, in Backup, write func(context.Context, step) error) error {
	h := in.Header
	var total uint64
	if h.Full() {
		total = r.leftOut.Kept(h) * wal.BlockSize
	}
	prepare := func(ctx context.Context, f Frame) ([]step, error) {
		extents, err := f(ctx)
		if err != nil || h.Full() {
			return stepsOf(extents), err
		}
		return r.target.countPresent(ctx, stepsOf(extents))
	}
	return flow.Pipeline(ctx, in.Frames, prepare, func(ctx context.Context, steps []step) error {
		if err := r.begin(ctx, h); err != nil {
			return err
		}
		for _, s := range steps {
			if in.hasLost(s.Extent) {
				r.result.Lost[s.VDisk] = append(r.result.Lost[s.VDisk], s.Span)
			}
			if err := r.route(ctx, h, s, write); err != nil {
				return err
			}
		}
		r.report.Advance(r.result.Written, total)
		return nil
	})
}

func (r *restore) begin(ctx context.Context, h archive.Header) error {
	if r.begun {
		return nil
	}
	r.begun = true
	return r.target.claim(ctx, r.leftOut.Kept(h), r.report)
}

func (r *restore) route(ctx context.Context, h archive.Header, s step, write func(context.Context, step) error) error {
	if r.leftOut.Has(s.VDisk) {
		r.dropped += s.Count
		return nil
	}
	if s.Kind != archive.Trim {
		if ino, ok := layout.InodeAt(s.Last()); ok && ino >= h.NextInode {
			return errors.New(errors.KindCorrupt, "the backup is damaged: it has inode %d, which was never given out", ino)
		}
		r.quotas = r.quotas || hasLabels(s.Extent)
		r.result.Written += s.Count * wal.BlockSize
	}
	if kind := layout.KindOfVDisk(s.VDisk); kind == layout.VDiskSuper || kind == layout.VDiskOrphans {
		return r.kept.apply(s.Extent, r.report)
	}
	if logical.IsMap(s.Span) {
		return errors.New(errors.KindCorrupt, "the backup is damaged: it has pointers into a pool instead of contents")
	}
	return write(ctx, s)
}

func (r *restore) finish(ctx context.Context) error {
	h := r.result.Header
	if r.kept.super == nil {
		return errors.New(errors.KindCorrupt, "the backup is damaged: it has no superblock")
	}
	if _, err := layout.DecodeSuper(r.kept.super); err != nil {
		return errors.New(errors.KindOf(err), "the file system in the backup cannot be used: %w", err)
	}
	got := r.target.used + r.kept.blocks()
	if r.pooler != nil {
		beyondStore, err := r.pooler.finish(ctx, r.report)
		if err != nil {
			return err
		}
		got = r.target.used + r.kept.blocks() + beyondStore
	}
	if got, want := got+r.dropped, r.leftOut.Kept(h); got != want {
		r.report.Noticef("the backup has %d blocks, but its cluster counted %d; run dfs fsck", got, want)
	}
	if err := r.mendNames(ctx); err != nil {
		return err
	}
	if r.target.Quotas != nil {
		if err := r.target.rebuildQuotas(ctx, r.quotas); err != nil {
			return err
		}
	}
	if err := r.target.skipInodes(ctx, h.NextInode); err != nil {
		return err
	}
	writer := uint64(r.target.Clerk.Session().Writer)
	for page := range r.kept.orphanPages(writer, h.NextInode, r.leftOut) {
		if err := r.target.write(ctx, step{Extent: page}); err != nil {
			return err
		}
	}
	return r.target.withRootLocked(ctx, func(uint64) error { return r.target.writeSuper(ctx, r.kept.super, true) })
}
