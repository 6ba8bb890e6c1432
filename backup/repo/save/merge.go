package save

import (
	"context"
	"iter"
	"math"
	"slices"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/wal"
)

// endOfStore is above every address.
var endOfStore = wal.Addr{VDisk: math.MaxUint64, Block: math.MaxUint64}

// merger walks the previous index beside a snapshot's changes. It loads only the parts that must be rewritten.
type merger struct {
	store     logical.Store
	view      blockstore.View
	start     wal.Addr // an interrupted run has done what is below
	load      func(context.Context, format.Part) ([]format.Entry, error)
	refresh   map[format.ID]bool
	smallPart int // a part with fewer entries joins a rewritten predecessor
	out       batcher

	parts     []format.Part  // not yet reached
	entries   []format.Entry // the rest of the loaded part
	rewriting bool           // the last part was loaded
	refreshed uint64         // blocks

	leftOut      archive.LeftOut
	stale        []wal.Span // those of staleSpans that are not yet reached
	nextStale    func() (blockstore.Change, error, bool)
	ahead        *blockstore.Change // from nextStale, and not yet applied
	lastReplaced blockstore.ChunkID
}

// run emits the new index. from is the snapshot of the base, or 0.
func (m *merger) run(ctx context.Context, from blockstore.View) error {
	var stop func()
	m.nextStale, stop = iter.Pull2(m.listStale(ctx))
	defer stop()
	m.store.Wanted = func(s wal.Span) bool { return !m.leftOut.Lacks(s) }
	err := m.advance(ctx, m.start, false)
	if err == nil && from != m.view {
		err = m.store.Changes(ctx, from, m.view, nil, func(c blockstore.Change) error {
			if err := m.replaceStale(ctx, c.ChunkID); err != nil || c.Compare(m.lastReplaced) <= 0 {
				return err
			}
			return m.apply(ctx, c)
		})
	}
	if err == nil {
		err = m.replaceStale(ctx, blockstore.ChunkOf(endOfStore))
	}
	if err == nil {
		err = m.advance(ctx, endOfStore, true)
	}
	if err != nil {
		return err
	}
	return m.out.finish()
}

func (m *merger) apply(ctx context.Context, c blockstore.Change) error {
	start := m.start
	var plan backup.Plan
	plan.Add(c)
	for _, e := range plan.Extents {
		if archive.Compare(e.Last(), start) < 0 {
			continue
		} else if archive.Compare(e.First(), start) < 0 {
			e = e.Slice(start.Block-e.Block, e.Block+e.Count-start.Block)
		}
		err := m.discard(ctx, format.Entry{Span: e.Span})
		if err == nil && e.Kind == archive.Data {
			err = m.out.read(e.Span)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// discard keeps the previous index up to e, and drops what e covers.
func (m *merger) discard(ctx context.Context, e format.Entry) error {
	if err := m.advance(ctx, e.First(), true); err != nil {
		return err
	}
	return m.advance(ctx, e.End(), false)
}

// advance keeps or discards all of the previous index below an address.
func (m *merger) advance(ctx context.Context, to wal.Addr, keep bool) (err error) {
	for err == nil {
		switch {
		case len(m.entries) > 0 && archive.Compare(m.entries[0].First(), to) < 0:
			err = m.passEntry(to, keep)
		case len(m.entries) == 0 && len(m.parts) > 0 && archive.Compare(m.parts[0].First, to) < 0:
			err = m.passPart(ctx, to, keep)
		default:
			return nil
		}
	}
	return err
}

func (m *merger) passPart(ctx context.Context, to wal.Addr, keep bool) (err error) {
	part, end := &m.parts[0], endOfStore
	if m.parts = m.parts[1:]; len(m.parts) > 0 {
		end = m.parts[0].First
	}
	whole := archive.Compare(end, to) <= 0
	if whole && !keep {
		return nil
	}
	m.rewriting = !whole || m.rewriting && part.Entries < m.smallPart ||
		slices.ContainsFunc(part.Uses, func(u format.Use) bool { return m.refresh[u.Pack] })
	if !m.rewriting {
		return m.out.keep(item{part: part})
	}
	m.entries, err = m.load(ctx, *part)
	return err
}

func (m *merger) passEntry(to wal.Addr, keep bool) error {
	e := m.entries[0]
	if archive.Compare(e.End(), to) > 0 {
		e.Count = to.Block - e.Block
		m.entries[0].Block, m.entries[0].Count = to.Block, m.entries[0].Count-e.Count
	} else {
		m.entries = m.entries[1:]
	}
	switch {
	case !keep:
		return nil
	case m.refresh[e.Frame.Pack]:
		m.refreshed += e.Count
		return m.out.read(e.Span)
	}
	return m.out.keep(item{Entry: e})
}
