package restore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"dfs/fs/fsimage/logical"
	"dfs/internal/base/flow"
	"dfs/internal/base/retry"
	"dfs/pool"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

const (
	cachedPagesMax = 2048 // 5 KiB each
	rewritesAtOnce = 32   // pieces
	// poolWait is how long a restore waits for the pool, and for its collector, before it fills a tight store.
	poolWait = time.Minute
)

// pooler writes batches into a cluster with a pool. Only send may run concurrently.
type pooler struct {
	*loader
	slots *slotWriter
	// pages has every map page that has changed since pagesIndex.
	pages        map[wal.Addr]*logical.Page
	pagesIndex   uint64
	failingSince time.Time // when pieces began to wait for slots in vain
}

// send writes the batch's bulk data to slots.
func (w *pooler) send(ctx context.Context, b *batch) (*batch, error) {
	w.slots.put(ctx, slices.DeleteFunc(slices.Clone(b.pieces), func(p *piece) bool { return !p.bulk || p.data == 0 }))
	return b, nil
}

// apply commits a batch that was sent.
func (w *pooler) apply(ctx context.Context, b *batch) error {
	for _, s := range b.steps {
		if err := w.write(ctx, s); err != nil {
			return err
		}
	}
	if err := w.loadPages(ctx, b.pieces); err != nil {
		return err
	}
	var rest []*piece
	for _, p := range b.pieces {
		done, err := w.toPool(ctx, p)
		switch {
		case done || err != nil:
		case p.data != 0 && (p.bulk || w.tight(1) && (p.Piece > 0 || w.remainder(p).Present() != 0)):
			rest = append(rest, p)
		default:
			err = w.toStore(ctx, w.pageOf(p), p)
		}
		if err != nil {
			return err
		}
	}
	for pieces := range slices.Chunk(rest, rewritesAtOnce) {
		if err := w.rewrite(ctx, pieces); err != nil {
			return err
		}
	}
	b.recycle()
	return nil
}

// tight reports whether the store should be spared some more pieces. The inodes are still to come.
func (w *pooler) tight(pieces int) bool {
	return w.capacity > 0 && w.used+uint64(pieces)*slot.PieceBlocks > w.capacity/8
}

func (w *pooler) pageOf(p *piece) *logical.Page { return w.pages[filemap.PageOf(p.Owner).Addr] }

// remainder returns the pooled blocks that p leaves as they are.
func (w *pooler) remainder(p *piece) filemap.Pointer {
	return w.pageOf(p).Of(p.Owner).Without(p.covered)
}

func (w *pooler) loadPages(ctx context.Context, pieces []*piece) error {
	if w.pages == nil || len(w.pages) > cachedPagesMax {
		if err := w.flush(ctx); err != nil {
			return err
		}
		w.pages, w.pagesIndex = map[wal.Addr]*logical.Page{}, w.Store.LastIndex()
	}
	var missing []wal.Addr
	for _, p := range pieces {
		if w.pageOf(p) == nil {
			missing = append(missing, filemap.PageOf(p.Owner).Addr)
		}
	}
	pages, err := logical.ReadPages(ctx, w.Store, w.pagesIndex, slices.Compact(missing))
	if err != nil {
		return err
	}
	for _, page := range pages {
		w.pages[page.Addr] = page
	}
	return nil
}

// toPool sets the pointer of a piece. It does not if the data has no slot, or the old slot still has current blocks.
func (w *pooler) toPool(ctx context.Context, p *piece) (done bool, err error) {
	defer p.releaseSlot()
	page, next := w.pageOf(p), w.remainder(p)
	if !p.bulk || p.data != 0 && (!p.hasSlot() || next.Mask != 0) {
		return false, nil
	}
	if next.Zeros |= p.zeros; p.data != 0 {
		next.Ref, next.Mask, next.Stored = p.slot.Ref(0), p.data, p.data.Count()
	}
	w.preparePointer(page, p.Owner, next)
	if err := w.admit(ctx); err != nil {
		return false, err
	}
	commit := func() { *page.Of(p.Owner), done, err = next, true, w.commitAdmitted() }
	if p.data == 0 {
		commit()
		return done, err
	}
	w.slots.adopt(p, commit)
	if done {
		w.failingSince = time.Time{}
	}
	return done, err
}

// rewrite gives each piece a new slot, which also takes the current blocks of the old one. The store is the fallback.
func (w *pooler) rewrite(ctx context.Context, pieces []*piece) error {
	var reads []slot.Data
	whole, changes := make([]*piece, len(pieces)), map[slot.Owner]*piece{}
	for i, p := range pieces {
		whole[i], changes[p.Owner] = new(*p), p
		whole[i].bulk = true
		reads = whole[i].absorb(w.remainder(p), reads)
	}
	if err := w.get(ctx, reads); err != nil {
		return err
	}
	for again := true; again; again = len(whole) > 0 && w.tight(len(whole)) && w.awaitPool(ctx) {
		w.slots.put(ctx, whole)
		var failed []*piece
		for _, p := range whole {
			if done, err := w.toPool(ctx, p); err != nil {
				return err
			} else if !done {
				failed = append(failed, p)
			}
		}
		whole = failed
	}
	for _, p := range whole {
		if err := cmp.Or(ctx.Err(), w.toStore(ctx, w.pageOf(p), changes[p.Owner])); err != nil {
			return err
		}
	}
	return nil
}

// awaitPool reports, after a pause, whether to try the pool again.
func (w *pooler) awaitPool(ctx context.Context) bool {
	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
	}
	if time.Since(w.failingSince) > poolWait || w.flush(ctx) != nil { // the collector needs to see the drops
		return false
	}
	return retry.Sleep(ctx, grantPause) == nil
}

// absorb adds the blocks of a pointer to the piece, and appends the read that fills them.
func (p *piece) absorb(old filemap.Pointer, reads []slot.Data) []slot.Data {
	p.covered, p.data, p.zeros = p.covered|old.Present(), p.data|old.Mask, p.zeros|old.Zeros
	if old.Mask == 0 {
		return reads
	}
	for _, block := range old.Mask.All() {
		p.blocks[block] = make([]byte, wal.BlockSize)
	}
	return append(reads, p.slotData(old.Ref, old.Mask))
}

func (w *pooler) get(ctx context.Context, reads []slot.Data) error {
	if len(reads) == 0 {
		return nil
	}
	return flow.Bounded(ctx, func(ctx context.Context) error { return w.Pool.Get(ctx, reads, pool.GetOptions{}) })
}
