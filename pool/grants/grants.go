// Package grants keeps a session's stock of unused slots of the pool. File servers and restores use it.
//
// # Contract
//
// No slot is handed out twice. A grant ends by a record of its session: when it is used up, after a failure, or by
// EndAll. A Run's Err is set before that record is committed. So an operation that checks Err and commits under the
// mutex that orders records never adopts a slot of an ended grant.
package grants

import (
	"context"
	"sync"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/table"
)

// The size of a grant doubles from slotsMin to slotsMax.
const slotsMin, slotsMax = 16, 256

// ErrEnded means that the grant has ended. The caller starts again with other slots.
var ErrEnded = errors.New(errors.KindAgain, "the grant of pool slots has ended")

// Stock is safe for concurrent use.
type Stock struct {
	client pool.Client
	commit func(table.Events) error
	turn   chan struct{} // a mutex for Take, which a waiter can give up
	fixed  int           // see NewPromised; 0 after New

	mu       sync.Mutex
	open     map[uint64]*grant // by number, those being requested too
	current  *grant            // has unused slots, or is nil
	number   uint64            // of the last request
	size     int               // of the next request
	promised time.Time         // until when requests may take the room that is kept for allocated zeros
}

type grant struct {
	pool.Grant
	number uint64
	ctx    context.Context // ends with the grant
	cancel context.CancelFunc
	used   int // slots that were handed out
	held   int // those of them that are not released
}

// New returns an empty stock. commit adds events to the session's log, and fails only when the session is over.
func New(client pool.Client, commit func(table.Events) error) *Stock {
	return &Stock{client: client, commit: commit, turn: make(chan struct{}, 1), open: map[uint64]*grant{}, size: slotsMin}
}

// NewPromised is New for a writer whose data comes before allocated zeros. Each request is for the given number of
// slots, and may take the room that is kept for those zeros.
func NewPromised(client pool.Client, commit func(table.Events) error, slots int) *Stock {
	s := New(client, commit)
	s.fixed = slots
	return s
}

// Run is consecutive slots of one grant. Its user calls Release after adopting them, or instead.
type Run struct {
	Count int
	first int
	stock *Stock
	grant *grant
}

// Take returns 1 to n slots. The pool must be enabled. The errors are ErrEnded and those of pool.Client.Grant.
func (s *Stock) Take(ctx context.Context, n int) (Run, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return Run{}, ctx.Err()
	}
	for {
		if run := s.tryTake(n); run.Count > 0 {
			return run, nil
		}
		if err := s.request(ctx); err != nil {
			return Run{}, err
		}
	}
}

func (s *Stock) tryTake(n int) Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.current
	if g == nil {
		return Run{}
	}
	run := Run{Count: min(n, g.Count-g.used), first: g.First + g.used, stock: s, grant: g}
	g.used += run.Count
	g.held += run.Count
	if g.used == g.Count {
		s.current = nil
	}
	return run
}

func (s *Stock) request(ctx context.Context) (err error) {
	s.mu.Lock()
	s.number++
	g, size := &grant{number: s.number}, s.size
	g.ctx, g.cancel = context.WithCancel(context.Background())
	s.open[g.number] = g
	s.mu.Unlock()

	switch {
	case s.fixed > 0:
		g.Grant, err = s.client.GrantPromised(ctx, g.number, s.fixed)
	case s.UsesPromised():
		g.Grant, err = s.client.GrantPromised(ctx, g.number, slotsMin)
	default:
		g.Grant, err = s.client.Grant(ctx, g.number, size)
	}

	s.mu.Lock()
	if err == nil && g.ctx.Err() != nil {
		err = ErrEnded // the record of EndAll may precede the grant
	}
	if err == nil {
		s.current, s.size = g, min(2*size, slotsMax)
	}
	s.mu.Unlock()
	if err != nil {
		_ = s.end(g.number, g.number) // the end of the session ends it too
	}
	return err
}

// UsePromised lets the requests of the next d take the room that is kept for allocated zeros.
func (s *Stock) UsePromised(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.promised = time.Now().Add(d)
}

// UsesPromised reports whether UsePromised is in effect.
func (s *Stock) UsesPromised() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.promised)
}

// Empty reports whether the session has no grant.
func (s *Stock) Empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open) == 0
}

// EndAll ends every grant that was ever requested, because a failed request may take effect late. It does not wait.
func (s *Stock) EndAll() error {
	s.mu.Lock()
	last := s.number
	s.size = slotsMin
	s.mu.Unlock()
	if last == 0 {
		return nil
	}
	return s.end(1, last)
}

func (s *Stock) end(first, last uint64) error {
	s.mu.Lock()
	for number, g := range s.open {
		if first <= number && number <= last {
			g.cancel()
			delete(s.open, number)
			if s.current == g {
				s.current = nil
			}
		}
	}
	s.mu.Unlock()
	var events table.Events
	events.EndGrants(first, last)
	return s.commit(events)
}

// Ref returns slot i of the run.
func (r Run) Ref(i int) slot.Ref { return slot.Ref{Segment: r.grant.Segment, Slot: r.first + i} }

// Slot returns slot i as a run of its own. The caller releases either each slot or the whole run, not both.
func (r Run) Slot(i int) Run {
	return Run{Count: 1, first: r.first + i, stock: r.stock, grant: r.grant}
}

// Err returns ErrEnded if the slots may no longer be adopted.
func (r Run) Err() error {
	if r.grant.ctx.Err() != nil {
		return ErrEnded
	}
	return nil
}

// Put writes the run's slots, once. A failure ends the grant, and the end of the grant cancels the Put.
func (r Run) Put(ctx context.Context, slots []slot.Data) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.grant.ctx, cancel)()
	err := r.stock.client.Put(ctx, r.grant.Grant, slots)
	if err == nil || r.Err() != nil {
		return r.Err()
	}
	_ = r.stock.end(r.grant.number, r.grant.number) // as in request
	return err
}

// Release ends the grant if these were its last slots.
func (r Run) Release() {
	s, g := r.stock, r.grant
	s.mu.Lock()
	g.held -= r.Count
	spent := g.held == 0 && g.used == g.Count
	s.mu.Unlock()
	if spent && r.Err() == nil {
		_ = s.end(g.number, g.number) // as in request
	}
}
