package restore

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/flow"
	"dfs/pool"
	"dfs/pool/grants"
	"dfs/pool/slot"
	"dfs/pool/table"
	"dfs/wal"
)

const (
	// grantSlots is less than the slots in flight, so that several sets of disks work at once.
	grantSlots = 64
	// grantPause is the time without requests after the pool has failed one.
	grantPause = 500 * time.Millisecond
)

// slotWriter writes pieces to slots. It is safe for concurrent use. takeMu is locked before commitMu.
type slotWriter struct {
	stock *grants.Stock
	log   wal.Log

	takeMu     sync.Mutex
	pauseUntil time.Time

	commitMu sync.Mutex // orders adoptions and the ends of grants in the log
}

func newSlotWriter(client pool.Client, log wal.Log) *slotWriter {
	w := &slotWriter{log: log}
	// The backup's data comes before its allocated zeros.
	w.stock = grants.NewPromised(client, w.commitEvents, grantSlots)
	return w
}

func (w *slotWriter) commitEvents(events table.Events) error {
	var op wal.Op
	op.Sections.Append(wal.SectionPool, events)
	w.commitMu.Lock()
	defer w.commitMu.Unlock()
	_, err := w.log.Commit(&op)
	return err
}

// put writes the pieces' data to new slots. After a failure, the remaining pieces stay without a slot.
func (w *slotWriter) put(ctx context.Context, pieces []*piece) {
	for len(pieces) > 0 {
		run, ok := w.take(ctx, len(pieces))
		if !ok {
			return
		}
		// A grant that ends meanwhile, as by a recall, is no failure of the pool.
		if err := fill(ctx, run, pieces[:run.Count]); err != nil && err != grants.ErrEnded {
			return
		}
		pieces = pieces[run.Count:]
	}
}

// take returns up to want unused slots. It reports false if the pool gives none.
func (w *slotWriter) take(ctx context.Context, want int) (run grants.Run, ok bool) {
	w.takeMu.Lock()
	defer w.takeMu.Unlock()
	if time.Now().Before(w.pauseUntil) {
		return run, false
	}
	run, err := flow.Fetch(ctx, func(ctx context.Context) (grants.Run, error) { return w.stock.Take(ctx, want) })
	if err != nil {
		w.pauseUntil = time.Now().Add(grantPause)
	}
	return run, err == nil
}

// fill writes one piece to each slot of the run, and hands the slots over to the pieces.
func fill(ctx context.Context, run grants.Run, pieces []*piece) error {
	slots := make([]slot.Data, len(pieces))
	for i, p := range pieces {
		slots[i] = p.slotData(run.Ref(i), p.data)
	}
	if err := flow.Bounded(ctx, func(ctx context.Context) error { return run.Put(ctx, slots) }); err != nil {
		run.Release()
		return err
	}
	for i, p := range pieces {
		p.slot = run.Slot(i)
	}
	return nil
}

// adopt calls commit, unless the grant of the piece's slot has ended. commit must not wait.
func (w *slotWriter) adopt(p *piece, commit func()) {
	w.commitMu.Lock()
	defer w.commitMu.Unlock()
	if p.slot.Err() == nil {
		commit()
	}
}

// recall ends every grant durably. Pieces whose slots are not adopted yet need new ones.
func (w *slotWriter) recall() error {
	if err := w.stock.EndAll(); err != nil {
		return err
	}
	return w.log.Flush(context.Background(), 0)
}
