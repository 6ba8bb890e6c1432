package restore

import (
	"context"
	"sync"
	"time"

	"dfs/internal/ops/backup/flow"
	"dfs/internal/pool"
	"dfs/internal/pool/slot"
	"dfs/internal/pool/table"
	"dfs/wal"
)

const (
	// grantSlots is less than the slots in flight, so that several sets of disks work at once.
	grantSlots = 64
	// grantPause is the time without requests after the pool has failed one.
	grantPause = 500 * time.Millisecond
)

// grant is a pool.Grant in use. grants.mu guards its other fields.
type grant struct {
	pool.Grant
	taken, released int // slots
	ended           bool
}

// grants fills slots, and ends their grants. It is safe for concurrent use.
type grants struct {
	pool pool.Client
	log  wal.Log

	turn       chan struct{} // held while taking slots; guards the next two fields
	current    *grant
	pauseUntil time.Time

	mu     sync.Mutex // orders adoptions and the ends of grants in the log
	number uint64
	open   map[uint64]*grant
}

func newGrants(client pool.Client, log wal.Log) *grants {
	return &grants{pool: client, log: log, turn: make(chan struct{}, 1), open: map[uint64]*grant{}}
}

// put writes the pieces' data to new slots. After a failure, the remaining pieces stay without a slot.
func (gs *grants) put(ctx context.Context, pieces []*piece) {
	for len(pieces) > 0 {
		g, first, n := gs.take(ctx, len(pieces))
		if g == nil {
			return
		}
		slots := make([]slot.Data, n)
		for i, p := range pieces[:n] {
			slots[i] = p.slotData(slot.Ref{Segment: g.Segment, Slot: first + i}, p.data)
		}
		if flow.Bounded(ctx, func(ctx context.Context) error { return gs.pool.Put(ctx, g.Grant, slots) }) != nil {
			gs.mu.Lock()
			gs.end(g)
			gs.mu.Unlock()
			return
		}
		for i, p := range pieces[:n] {
			p.grant, p.ref = g, slots[i].Ref
		}
		pieces = pieces[n:]
	}
}

// take returns up to want unused slots of one grant, or nil if the pool gives none.
func (gs *grants) take(ctx context.Context, want int) (g *grant, first, n int) {
	gs.turn <- struct{}{}
	defer func() { <-gs.turn }()
	for {
		gs.mu.Lock()
		if g = gs.current; g != nil && !g.ended {
			first, n = g.First+g.taken, min(want, g.Count-g.taken)
			g.taken += n
		}
		gs.mu.Unlock()
		if n > 0 {
			return g, first, n
		}
		if time.Now().Before(gs.pauseUntil) {
			return nil, 0, 0
		}
		if gs.current = gs.request(ctx); gs.current == nil {
			gs.pauseUntil = time.Now().Add(grantPause)
		}
	}
}

func (gs *grants) request(ctx context.Context) *grant {
	gs.mu.Lock()
	gs.number++
	g := &grant{Grant: pool.Grant{Number: gs.number}}
	gs.open[g.Number] = g
	gs.mu.Unlock()
	var granted pool.Grant
	err := flow.Bounded(ctx, func(ctx context.Context) (err error) {
		// The backup's data comes before its allocated zeros.
		granted, err = gs.pool.GrantPromised(ctx, g.Number, grantSlots)
		return err
	})
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if err != nil || g.ended { // the request may have taken effect, also after a recall's record
		gs.end(g)
		return nil
	}
	g.Grant = granted
	return g
}

// end frees the grant's slots that are not adopted. The caller holds mu.
func (gs *grants) end(g *grant) {
	g.ended = true
	delete(gs.open, g.Number)
	gs.logEnd(g.Number, g.Number)
}

func (gs *grants) logEnd(first, last uint64) {
	var events table.Events
	var op wal.Op
	events.EndGrants(first, last)
	op.Sections.Append(wal.SectionPool, events)
	_, _ = gs.log.Commit(&op) // the error is final, so the next flush returns it
}

// release parts a piece from its slot. If the grant still exists, it first calls adopt, which must not wait.
func (gs *grants) release(p *piece, adopt func()) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := p.grant
	if p.grant = nil; g == nil || g.ended {
		return
	}
	adopt()
	if g.released++; g.released == g.Count {
		gs.end(g)
	}
}

// endAll ends every grant. Pieces whose slots are not adopted yet need new ones.
func (gs *grants) endAll() {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	for _, g := range gs.open {
		g.ended = true
	}
	clear(gs.open)
	gs.logEnd(0, gs.number)
}

func (gs *grants) recall() error {
	gs.endAll()
	return gs.log.Flush(context.Background(), 0)
}
