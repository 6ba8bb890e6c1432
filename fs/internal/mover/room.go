package mover

import (
	"context"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/fs/internal/space"
	"dfs/internal/base/errors"
	"dfs/internal/pool"
	"dfs/internal/pool/slot"
)

const (
	// sharePercent is how full large files may make the store. Data that only passes through may go on to
	// transitPercent, so that small files cannot lock large ones out of an empty pool.
	sharePercent, transitPercent = 80, 90
	// A session measures the store again after it has written 1/creditShare of the capacity, or creditMax blocks.
	creditShare, creditMax = 32, 1 << 16
	// roomPoll is how often a waiting writer measures.
	roomPoll = 100 * time.Millisecond
	// A waiting writer delays a revoke by revokeDelay, or by revokeDelayMax in a store above transitPercent.
	revokeDelay, revokeDelayMax = time.Second, 5 * time.Second
	// A writer gives up when nothing has changed for fullPatience in a full pool, and otherwise for roomPatience.
	fullPatience, roomPatience = grantIdle + 2*tick, 20 * time.Second
)

var errNoRoom = errors.New(errors.KindNoSpace, "large files have filled their %d%% of the store, and no more can move "+
	"to the pool; see \"dfs pool status\": %w", sharePercent, space.ErrFull)

// Demand is what an operation on a large file adds to the store.
type Demand struct {
	Blocks  uint64
	Movable bool
}

// share is a session's account of the large files' share of the store.
type share struct {
	mu      sync.Mutex
	credit  uint64     // blocks that may be added without measuring
	stuck   pool.Space // what waiting writers have seen since stuckAt
	stuckAt time.Time
}

// TryTake admits a demand if that needs no wait. Otherwise the caller releases its locks, calls Await and tries again.
func (m *Mover) TryTake(d Demand) bool {
	if d.Blocks == 0 || !m.gauge.enabled() {
		return true
	}
	if d.Movable && m.behind() {
		return false
	}
	m.share.mu.Lock()
	defer m.share.mu.Unlock()
	if m.share.credit < d.Blocks {
		return false
	}
	m.share.credit -= d.Blocks
	return true
}

// Await admits a demand after TryTake has failed. It waits for the movers and the collector while they make progress.
// revoking returns the age of a revoke that may wait for the caller. An old one ends the wait: a mover may have sent it.
// The error has space.ErrFull in its chain if there is no room.
func (m *Mover) Await(ctx context.Context, d Demand, revoking func() time.Duration) error {
	for d.Movable && m.behind() && revoking() < revokeDelay && ctx.Err() == nil {
		pause(ctx, m.nextBatch(), roomPoll)
	}
	for {
		wake := m.nextBatch()
		store, err := m.measure(ctx, d)
		if err != nil {
			return err
		}
		if free := freeBelow(store, sharePercent); free >= d.Blocks {
			m.share.renew(min(free-d.Blocks, store.CapacityBlocks/creditShare, creditMax))
			return nil
		}
		busy := m.hurry()
		sp, err := m.Space(ctx)
		if err != nil {
			return err
		}
		fits := freeBelow(store, transitPercent) >= d.Blocks
		if d.Movable && !busy && fits && sp.Available >= d.Blocks+batchPieces*slot.PieceBlocks {
			return nil
		}
		if m.share.hopeless(sp) || nearDeadline(ctx) {
			return errNoRoom
		}
		if waited := revoking(); fits && waited >= revokeDelay || waited >= revokeDelayMax {
			if !fits && sp.Available < slot.PieceBlocks {
				return errNoRoom
			}
			return nil
		}
		pause(ctx, wake, roomPoll)
	}
}

func nearDeadline(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < 5*roomPoll
}

// measure returns the store's space. Near the limit it counts the session's pending records too.
func (m *Mover) measure(ctx context.Context, d Demand) (blockstore.Space, error) {
	store, err := m.host.StoreSpace(ctx)
	if err != nil || freeBelow(store, sharePercent) >= d.Blocks+creditMax {
		return store, err
	}
	if err := m.host.Flush(ctx); err != nil {
		return store, err
	}
	return m.host.StoreSpace(ctx)
}

func freeBelow(store blockstore.Space, percent uint64) uint64 {
	limit := store.CapacityBlocks * percent / 100
	return limit - min(limit, store.UsedBlocks)
}

func (s *share) renew(credit uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.credit, s.stuck = credit, pool.Space{}
}

// hopeless reports whether the pool has stood still for too long. Later writers then fail at once, until it changes.
func (s *share) hopeless(sp pool.Space) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	patience := roomPatience
	if sp.Available = min(sp.Available/slot.PieceBlocks, 1); sp.Writable && sp.Available == 0 && sp.Freeing == 0 {
		patience = fullPatience
	}
	if sp.Shared = 0; sp != s.stuck { // other programs change the disks' free space all the time
		s.stuck, s.stuckAt = sp, time.Now()
	}
	return time.Since(s.stuckAt) >= patience
}

// TakeZeros reports whether the pool has room for so many allocated zeros. It waits for the collector if that would
// help. The caller holds no lock.
func (m *Mover) TakeZeros(ctx context.Context, blocks uint64) (bool, error) {
	r, err := m.gauge.read(ctx, recheckAfter)
	if err != nil || !r.Enabled {
		return false, err
	}
	if r.zeros.Add(blocks) <= r.Available/creditShare {
		return true, nil
	}
	if err := m.host.Flush(ctx); err != nil {
		return false, err
	}
	for {
		if r, err = m.gauge.read(ctx, 0); err != nil {
			return false, err
		}
		if r.zeros.Add(blocks) <= r.Available {
			return r.Writable, nil
		}
		if !r.Writable || blocks > r.Available+r.Freeing || m.share.hopeless(r.Space) || nearDeadline(ctx) {
			return false, nil
		}
		pause(ctx, nil, roomPoll)
	}
}

// Totals returns what df shows for the store and an enabled pool together, in blocks. available is for large files.
func Totals(store blockstore.Space, sp pool.Space) (size, free, available uint64) {
	beside := func(blocks uint64) uint64 { return sp.Available + blocks - min(blocks, sp.Shared) }
	free = beside(freeBelow(store, 100))
	return min(store.UsedBlocks, store.CapacityBlocks) + sp.Used + free, free, beside(freeBelow(store, sharePercent))
}
