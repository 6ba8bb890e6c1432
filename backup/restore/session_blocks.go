package restore

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"slices"

	"dfs/backup/archive"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// orphanBytesMax bounds the memory for orphans: 16 bytes for each, and orphanPageCost for each page.
const (
	orphanBytesMax = 64 << 20
	orphanPageCost = 64
)

// sessionBlocks collects the blocks that a restore cannot write as they come. The superblock must be last. Orphan lists
// are named by writer ids, which mean other sessions in the new cluster.
type sessionBlocks struct {
	super   []byte
	orphans map[wal.Addr][]layout.Orphan
	bytes   int
}

func (b *sessionBlocks) apply(e archive.Extent, report flow.Reporter) error {
	if e.VDisk == layout.SuperVDisk {
		if e.Block == 0 {
			b.super = bytes.Clone(e.Slice(0, 1).Data)
		}
		return nil
	}
	if b.orphans == nil {
		b.orphans = map[wal.Addr][]layout.Orphan{}
	}
	for i := range e.Count {
		page := e.Slice(i, 1)
		if old, ok := b.orphans[page.First()]; ok {
			b.bytes -= orphanPageCost + 16*len(old)
			delete(b.orphans, page.First())
		}
		if e.Kind != archive.Data {
			continue
		}
		list, err := layout.DecodeOrphans(layout.WriterOf(e.VDisk), page.Data)
		if errors.Is(err, errors.KindTooNew) {
			return err
		} else if err != nil {
			report.Noticef("skipping a list of unlinked files: %v", err)
		}
		list = slices.Clone(slices.DeleteFunc(list, func(o layout.Orphan) bool { return o.Ino == 0 }))
		b.orphans[page.First()] = list
		if b.bytes += orphanPageCost + 16*len(list); b.bytes > orphanBytesMax {
			return errors.New(errors.KindTooBig, "the backup lists more unlinked files than a restore can hold")
		}
	}
	return nil
}

// blocks returns how many blocks the collected ones took in the old cluster.
func (b *sessionBlocks) blocks() uint64 { return 1 + uint64(len(b.orphans)) }

// orphanPages yields one list for writer, with each orphan once.
func (b *sessionBlocks) orphanPages(writer, nextInode uint64, removed archive.LeftOut) iter.Seq[archive.Extent] {
	all := slices.Concat(slices.Collect(maps.Values(b.orphans))...)
	all = slices.DeleteFunc(all, func(o layout.Orphan) bool { return o.Ino >= nextInode || removed.Has(o.Ino) })
	slices.SortFunc(all, func(x, y layout.Orphan) int { return cmp.Or(cmp.Compare(x.Ino, y.Ino), cmp.Compare(x.Kind, y.Kind)) })
	all = slices.Compact(all)
	return func(yield func(archive.Extent) bool) {
		span := wal.Span{VDisk: layout.OrphanAddr(writer, 0).VDisk, Count: 1}
		for orphans := range slices.Chunk(all, layout.OrphanSlots) {
			page := layout.NewOrphanPage(writer)
			for slot, o := range orphans {
				layout.SetOrphan(page, slot, o)
			}
			if !yield(archive.Extent{Kind: archive.Data, Span: span, Data: page}) {
				return
			}
			span.Block++
		}
	}
}
