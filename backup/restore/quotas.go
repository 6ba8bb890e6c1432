package restore

import (
	"context"
	"slices"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/vocab/quota"
	"dfs/wal"
)

// Quotas is what a restore needs of the cluster's quota service.
type Quotas interface {
	Activate(context.Context) error
	Room(ctx context.Context, tree uint64) (_ quota.Room, index uint64, _ error)
}

// hasLabels reports whether an extent has an inode under a quota.
func hasLabels(e archive.Extent) bool {
	ino, ok := layout.InodeAt(e.First())
	if !ok {
		return false
	}
	for block := range slices.Chunk(e.Data, wal.BlockSize) {
		if in, err := layout.DecodeInode(ino, block); err == nil && in.Quota != (quota.Label{}) {
			return true
		}
		ino++
	}
	return false
}

// rebuildQuotas replaces the cluster's ledger by that of the restored inodes.
func (l *loader) rebuildQuotas(ctx context.Context, labelled bool) error {
	var index uint64 // not 0 if the cluster has a ledger from before
	err := flow.Bounded(ctx, func(ctx context.Context) (err error) {
		if labelled {
			return l.Quotas.Activate(ctx)
		}
		_, index, err = l.Quotas.Room(ctx, 0)
		return err
	})
	if err != nil {
		return errors.New(errors.KindOf(err), "restoring the quotas: %w", err)
	}
	if !labelled && index == 0 {
		return nil
	}
	r := recount{loader: l}
	r.events.Reset()
	err = logical.Store{Reader: l.Reader}.InodeChanges(ctx, 0, blockstore.Live, func(c blockstore.Change) error {
		return r.chargeChunk(ctx, c)
	})
	if err != nil {
		return err
	}
	return r.redeclareRemoved(ctx)
}

// recount sends the cluster the events of a new ledger, and keeps a copy of that ledger.
type recount struct {
	loader *loader
	events quota.Events // not sent yet
	sent   quota.Table
}

func (r *recount) chargeChunk(ctx context.Context, c blockstore.Change) error {
	inos := logical.InodesIn(c.Span(), c.Written)
	return r.sendFor(ctx, inos, func(in *layout.Inode) { r.events.Change(in.Ino, quota.Inode{}, in.Charge()) })
}

// redeclareRemoved puts the trees whose removal was unfinished at the backup back within their outer quotas.
func (r *recount) redeclareRemoved(ctx context.Context) error {
	for _, top := range r.sent.Removed() {
		redeclare := func(in *layout.Inode) { r.events.Redeclare(top, in.Charge().Label) }
		if err := r.sendFor(ctx, []uint64{top}, redeclare); err != nil {
			return err
		}
	}
	return nil
}

// sendFor reads some inodes, and sends the events that add has added for them.
func (r *recount) sendFor(ctx context.Context, inos []uint64, add func(*layout.Inode)) error {
	l := r.loader
	err := logical.EachInode(ctx, l.Store, l.Store.LastIndex(), inos, func(_ int, in *layout.Inode) error {
		if in != nil {
			add(in)
		}
		return nil
	})
	if err != nil || len(r.events) == 0 {
		return err
	}
	r.sent.Apply(0, r.events)
	l.op.Reset()
	l.op.Sections.Append(wal.SectionQuota, r.events)
	r.events = r.events[:0]
	return l.commit(ctx)
}
