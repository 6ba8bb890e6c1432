package save

import (
	"cmp"
	"context"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/wal"
)

// complete writes a backup from the point that a note describes. The result becomes the base.
func (r *run) complete(ctx context.Context, start *format.Note) error {
	// The roots that only this listing has shown stay known, even if the run is interrupted.
	if err := r.inventory.SaveManifest(ctx, r.lock); err != nil {
		return err
	}
	if err := r.repo.KeepFiller(ctx); err != nil {
		return err
	}
	base := &format.Root{}
	if start.Base != 0 {
		base = r.base
	}
	root, err := r.transfer(ctx, start, base)
	if errors.Is(err, errors.KindTimeout) {
		// A block without a good copy also ends here, and stays in this snapshot even after the file is replaced.
		return errors.New(errors.KindTimeout, "%w. The same command continues this backup; "+
			"to start afresh instead, remove snapshot %q", err, start.Header.Name)
	} else if err != nil {
		return err
	}
	name := format.NewRootName(r.number, root.Header.Snapshot.Time())
	if err := r.commit(ctx, name, root); err != nil {
		return err
	}
	if err := r.enrol(ctx, name, root); err != nil {
		return err
	}
	r.number++
	r.newest, r.base = name, root
	r.result.Root, r.result.Header = name, root.Header
	r.result.Header.Base = base.Header.Snapshot
	r.result.Incomplete = root.Incomplete()
	r.result.LeftOut.Totals = root.LeftOut.Totals()
	r.record(ctx, "")
	r.cluster.Logical().NameSkipped(ctx, root.Header.Snapshot.View, root.Skipped, r.Reporter)
	if !root.Incomplete() {
		r.judge(ctx)
	}
	return nil
}

// transfer writes the packs and the index.
func (r *run) transfer(ctx context.Context, start *format.Note, base *format.Root) (*format.Root, error) {
	codec, err := archive.NewEncoder(r.repo.Recipients)
	if err != nil {
		return nil, err
	}
	view := start.Header.Snapshot.View
	var skipped skipList
	skipped.add(start.Skipped...)
	store := r.cluster.Logical()
	store.Skip = func(span wal.Span) error {
		skipped.add(span)
		return nil
	}
	e := newEncoder(store, view, codec)
	m := &merger{store: store, view: view, start: start.Next, parts: base.Parts,
		leftOut: start.LeftOut, stale: staleSpans(base, start.LeftOut),
		refresh: r.chooseRefresh(base), smallPart: r.PartEntries / 4, load: r.loadPart}
	uploads, ctx := newUploader(ctx, r.repo)
	w := &writer{Note: *start, options: r.Options, base: base, uploads: uploads, lock: r.lock, skipped: &skipped}
	if notes := r.inventory.Names(format.KindNote); len(notes) > 0 {
		w.lastNote = notes[len(notes)-1]
	}
	var total uint64
	if start.Base == 0 && start.Next == (wal.Addr{}) {
		total = r.result.Read + start.LeftOut.Kept(start.Header)*wal.BlockSize
	}
	err = flow.Pipeline(ctx, func(ctx context.Context, emit func(*batch) error) error {
		m.out.emit = emit
		return m.run(ctx, base.Header.Snapshot.View)
	}, e.encode, func(_ context.Context, b *batch) error {
		w.add(b)
		e.release(b)
		r.result.Read += b.blocks * wal.BlockSize
		r.Advance(r.result.Read, total)
		return nil
	})
	var root *format.Root
	if err == nil {
		root = w.finish()
	}
	r.result.Refreshed += m.refreshed * wal.BlockSize
	r.result.Written += w.Added - start.Added
	return root, cmp.Or(uploads.wait(), err) // a failed upload cancels the pipeline
}

func (r *run) loadPart(ctx context.Context, p format.Part) ([]format.Entry, error) {
	entries, err := r.repo.Part(ctx, p)
	if errors.Is(err, errors.KindCorrupt) {
		for _, n := range p.Stored().Copies() {
			r.inventory.Record(n, true)
		}
	}
	return entries, err
}

// commit writes the root, by rule 3 of package repo.
func (r *run) commit(ctx context.Context, name format.Name, root *format.Root) error {
	stored := format.Stored{Name: name, Twice: true}
	b, err := encodeTwice(name, root.Encode)
	if err != nil {
		return err
	}
	if _, err := format.DecodeRoot(name, b); err != nil {
		return err
	}
	whole := r.checkWhole(ctx, name, root)
	if err := cmp.Or(r.lock.Check(ctx), whole); err != nil {
		return err
	}
	if err := putChecked(ctx, r.repo, stored, b); err != nil {
		return err
	}
	r.result.Written += 2 * uint64(len(b))
	err = r.lock.Check(ctx)
	// A prune may have taken over just before the root appeared. A whole root stays, because a prune may rely on it.
	if errors.Is(err, errors.KindBusy) && errors.Is(r.checkWhole(ctx, name, root), errors.KindCorrupt) {
		for _, n := range stored.Copies() {
			_ = r.repo.Target.Delete(ctx, n.String()) // otherwise it is listed as damaged
		}
	}
	return err
}

func (r *run) checkWhole(ctx context.Context, name format.Name, root *format.Root) error {
	r.inventory.Sizes = nil // one listing at a time is enough for a large repository
	now, err := r.repo.List(ctx, format.KindPack, format.KindIndex, format.KindNote, format.KindMark)
	if err != nil {
		return err
	}
	r.inventory.Sizes = now.Sizes
	if err := now.FindUnlisted(ctx, root); err != nil {
		return err
	}
	if err := now.CheckWhole(name, root); err != nil {
		return errors.New(errors.KindCorrupt, "%w; run the backup again", err)
	}
	return nil
}
