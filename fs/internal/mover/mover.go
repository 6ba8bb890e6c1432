package mover

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/internal/base/retry"
	"dfs/internal/space"
	"dfs/internal/vocab/away"
	"dfs/pool"
	"dfs/pool/grants"
	"dfs/pool/slot"
)

const (
	// tick is the period of the housekeeping, and the pause after a failure of the pool.
	tick = 500 * time.Millisecond
	// grantIdle is how long an unused grant is kept.
	grantIdle = 3 * time.Second
	// backlogMax is the number of due pieces at which writers wait: 256 MiB.
	backlogMax = 1024
	// stallAfter is how long writers wait for a mover that makes no progress.
	stallAfter = 3 * time.Second
)

// Host is what a Mover needs of its session to measure the room, and to work in the background.
type Host interface {
	// Flush makes all committed operations durable.
	Flush(ctx context.Context) error
	StoreSpace(ctx context.Context) (space.Store, error)
	Link() progress.Link
	// Go runs f in the background. It may drop f when the session is ending.
	Go(f func(ctx context.Context))
}

// Mover is the mover of one session. It is safe for concurrent use.
type Mover struct {
	files   Files
	host    Host
	log     *slog.Logger
	grants  *grants.Stock
	gauge   gauge
	credits [space.Kinds]credit
	moved   atomic.Uint64 // pieces so far
	moving  atomic.Int32  // batches now
	held    atomic.Int32  // those of them for which writes wait

	mu       sync.Mutex
	queue    queue
	running  bool // the housekeeping
	workers  int
	paused   bool          // until the next tick, because the pool has failed
	hurried  time.Time     // when the store was last short of room
	advanced time.Time     // when a batch last succeeded, or the work began
	batchEnd chan struct{} // closed and replaced after each batch
}

// New returns an idle Mover. client is nil for a session that cannot reach a pool.
func New(files Files, host Host, client pool.Client, log *slog.Logger) *Mover {
	m := &Mover{files: files, host: host, log: log, batchEnd: make(chan struct{})}
	m.grants = grants.New(client, files.Commit)
	m.gauge.client = client
	m.queue.reset()
	return m
}

// EndGrants ends all grants, and so cancels the unfinished moves. It waits for nothing.
func (m *Mover) EndGrants() error { return m.grants.EndAll() }

// Wrote notes a committed write.
func (m *Mover) Wrote(w Write) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if len(m.queue.due) == 0 && m.workers == 0 {
		m.advanced = now
	}
	m.queue.note(w, now)
	m.startLocked(batchPieces)
}

func (m *Mover) start() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.startLocked(1)
}

// startLocked starts the housekeeping, and one more worker if at least so many pieces are due. A slow writer's pieces
// wait for the next tick, so that they share a sync of the pool's disks.
func (m *Mover) startLocked(least int) {
	if !m.running {
		m.running = true
		m.host.Go(m.keepHouse)
	}
	if len(m.queue.due) < least {
		return
	}
	workers, pieces := workersMax, batchPieces
	if m.host.Link().Slow() {
		// The data would cross the link a second time, so it is left to the leader's mover unless the store needs room.
		if time.Since(m.hurried) >= stallAfter {
			m.queue.postpone()
			return
		}
		workers, pieces = 1, 1
	}
	if m.held.Load() > 0 {
		workers = 1 // a backlog that slows the delayed writes would send them through the log, and so grow
	}
	for ; len(m.queue.due) >= least && m.workers < workers && !m.paused; m.workers++ {
		batch := m.queue.take(pieces)
		m.host.Go(func(ctx context.Context) { m.work(ctx, batch) })
	}
}

// keepHouse runs while the session has pieces or grants.
func (m *Mover) keepHouse(ctx context.Context) {
	moved, used := m.moved.Load(), time.Now()
	for retry.Sleep(ctx, tick) == nil {
		if now := m.moved.Load(); now != moved || m.moving.Load() > 0 {
			moved, used = now, time.Now()
		} else if time.Since(used) >= grantIdle && !m.grants.Empty() {
			_ = m.grants.EndAll() // the end of the session ends them too
		}
		if !m.step() {
			return
		}
	}
}

func (m *Mover) step() (more bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.paused && time.Since(m.advanced) >= forgetAfter {
		m.queue.reset()
	}
	m.paused = false
	m.queue.age(time.Now(), false)
	m.startLocked(1)
	m.running = len(m.queue.pieces) > 0 || m.workers > 0 || !m.grants.Empty()
	return m.running
}

func (m *Mover) work(ctx context.Context, batch []slot.Owner) {
	sp, err := m.gauge.read(ctx, tick)
	if err == nil && sp.Enabled && !m.hasRoom(sp.Pool) {
		sp, err = m.gauge.read(ctx, 0) // a failure costs a whole tick
	}
	switch {
	case err != nil:
		err = poolError{err}
	case !sp.Enabled:
	case !m.hasRoom(sp.Pool):
		err = poolError{errors.Of(errors.KindNoSpace)}
	default:
		err = m.moveBatch(away.Optional(ctx), batch, false)
	}
	if err != nil && ctx.Err() == nil {
		m.log.Debug("could not move data to the pool; it stays in the store for now", "error", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.workers--
	m.queue.finish(batch)
	if poolFailed(err) {
		m.paused = true
		for _, o := range batch {
			m.queue.schedule(o)
		}
	} else {
		m.advanced = time.Now()
	}
	close(m.batchEnd)
	m.batchEnd = make(chan struct{})
	if ctx.Err() == nil {
		m.startLocked(batchPieces)
	}
}

func (m *Mover) hasRoom(sp space.Pool) bool {
	return sp.TakesMoves() || sp.TakesFirstWrites() && m.grants.UsesPromised()
}

// hasWork reports whether the session knows of data in the store that could move.
func (m *Mover) hasWork() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.queue.pieces) > 0 || m.workers > 0
}

// behind reports whether writers should wait for the mover.
func (m *Mover) behind() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.queue.due) >= backlogMax && !m.paused && time.Since(m.advanced) < stallAfter
}

// hurry makes more pieces due, and reports whether any are left to move.
func (m *Mover) hurry() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hurried = time.Now()
	m.queue.age(m.hurried, true)
	m.startLocked(1)
	return len(m.queue.due) > 0 || m.workers > 0
}

// nextBatch returns a channel that is closed when the next batch ends.
func (m *Mover) nextBatch() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.batchEnd
}
