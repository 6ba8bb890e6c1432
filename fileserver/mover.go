package fileserver

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/fileserver/backlog"
	"dfs/fs"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/space"
	"dfs/internal/vocab/away"
	"dfs/pool/filemap"
	"dfs/pool/poolrpc"
	"dfs/pool/slot"
)

const (
	// moverPoll is how often the leader checks its own state for new writes.
	moverPoll = 500 * time.Millisecond
	// fileQuiet is how long a file is left to its writer's mover, and overwriteRest how long an overwrite stays.
	fileQuiet, overwriteRest = 4 * time.Second, 5 * time.Minute
	// The pause after a scan is scanPause times its duration, or pressurePause times under pressure.
	scanPause, pressurePause = 50, 4
	// rescanAfter is the time between scans while nothing is written and nothing can move yet.
	rescanAfter = 30 * time.Second
	// sweepAfter is the least time between two searches for hollow pieces.
	sweepAfter = 10 * time.Second
	// roundPieces is how many pieces are handed to the file server at a time, and rewritesMax how many may be queued.
	roundPieces, rewritesMax = 256, 1 << 16
)

// Mover is the leader's mover. It moves to the pool what no other file server moves: files from before the pool,
// leftovers of ended sessions, overwrites that fill half a piece or lack room, and the remains of hollow slots.
// It holds a session only while it moves.
type Mover struct {
	device  backlog.Device
	log     *slog.Logger
	state   func() (now storeState, active bool) // active: the cluster has a pool
	space   func(ctx context.Context) (space.Pool, error)
	session func(ctx context.Context, work func(*fs.Server) error) error

	// Only Run uses these.
	history   []storeState // of the last overwriteRest, and one older
	next      time.Time    // no scan starts earlier
	scanner   backlog.Scanner
	sweep     backlog.Sweep
	nextSweep time.Time
	found     []slot.Owner // by the sweep's last step
	failed    int          // rounds in a row

	mu       sync.Mutex
	scanned  storeState // before the last scan; zero if this leader has not scanned
	totals   backlog.Totals
	rewrites []slot.Owner
	skips    moverSkips
	poolWait backlog.Wait // at the last look
	failure  error        // of the last round
}

type storeState struct {
	blockstore.Space
	lastWrite uint64
	snapshot  uint64 // the log index of the newest, or 0
	at        time.Time
}

func stateOf(s *blockstore.State) storeState {
	now := storeState{Space: s.Space(), lastWrite: s.LastWriteIndex(), at: time.Now()}
	if views := s.Views(); len(views) > 0 {
		now.snapshot = uint64(views[len(views)-1])
	}
	return now
}

// held reports whether snapshots have filled the store so far that it would refuse a move's record.
func (s storeState) held() bool {
	return s.snapshot > 0 && space.MovesSpent(s.CapacityBlocks, s.UsedBlocks)
}

// NewMover returns the mover of a node, which does nothing before Run.
func NewMover(replica retiredSource, device backlog.Device, cl *cluster.Cluster, node string, log *slog.Logger) *Mover {
	m := &Mover{device: device, log: log}
	m.state = func() (now storeState, active bool) {
		replica.View(func(s *blockstore.State, _ uint64) {
			now, active = stateOf(s), s.Pool().Copies > 0
		})
		return now, active
	}
	m.space = func(ctx context.Context) (space.Pool, error) {
		ctx, cancel := context.WithTimeout(ctx, closeWait)
		defer cancel()
		client := poolrpc.Dial(cl, poolrpc.Options{Log: log})
		defer client.Close()
		return client.Space(ctx)
	}
	m.session = func(ctx context.Context, work func(*fs.Server) error) error {
		return withFiles(ctx, cl, Options{Name: "pool mover", Node: node, Logger: log, FS: fs.Options{Skips: m}}, work)
	}
	return m
}

// Status returns what waits in the store for a move, and why moves or rewrites wait. It does no I/O.
func (m *Mover) Status() backlog.Status {
	now, active := m.state()
	m.mu.Lock()
	defer m.mu.Unlock()
	status := backlog.Status{Bytes: (m.totals.Due + m.totals.Busy) * slot.BlockSize}
	grown := now.UsedBlocks >= m.scanned.UsedBlocks+filemap.FileBytesMin/slot.BlockSize
	status.Known = active && !m.scanned.at.IsZero() && (status.Bytes > 0 || !grown)
	switch {
	case status.Bytes == 0 && len(m.rewrites) == 0:
		if len(m.skips.files) > 0 {
			status.Wait = backlog.WaitAbsent
		}
	case now.held():
		status.Wait = backlog.WaitStoreHeld
	case m.poolWait != backlog.WaitNone:
		status.Wait = m.poolWait
	case m.failure != nil:
		status.Wait = backlog.Wait("the last move failed: " + m.failure.Error())
	case m.totals.Due == 0 && m.totals.Busy > 0:
		status.Wait = backlog.WaitBusyFiles
	}
	return status
}

// hasRoom reports whether the store and the pool allow a move, and notes the pool's reason if they do not.
func (m *Mover) hasRoom(ctx context.Context) bool {
	if now, _ := m.state(); now.held() {
		return false
	}
	sp, err := m.space(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err != nil || !sp.Writable:
		m.poolWait = backlog.WaitPoolDown
	case !sp.TakesMoves():
		m.poolWait = backlog.WaitPoolFull
	default:
		m.poolWait = backlog.WaitNone
	}
	return m.poolWait == backlog.WaitNone
}

// Rewrite asks for new slots for these pieces, so that their segments become empty. It does not wait. The caller asks
// again for the pieces that stay.
func (m *Mover) Rewrite(owners []slot.Owner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rewrites = append(m.rewrites, owners[:min(len(owners), rewritesMax-len(m.rewrites))]...)
	slices.SortFunc(m.rewrites, slot.Owner.Compare)
	m.rewrites = slices.DeleteFunc(slices.Compact(m.rewrites), m.skips.has)
}

// Run moves data while the cluster has a pool, until ctx ends. It is work for leading.Run.
func (m *Mover) Run(ctx context.Context) {
	defer m.forgetTerm()
	for retry.Sleep(ctx, moverPoll) == nil {
		now, active := m.state()
		if !active {
			continue
		}
		m.remember(now)
		m.rewriteHollow()
		m.findHollow(ctx, now)
		if !m.wanted(ctx, now) {
			continue
		}
		err := m.round(ctx, now)
		m.mu.Lock()
		m.failure = err
		m.mu.Unlock()
		if err == nil {
			m.failed = 0
		} else if ctx.Err() == nil {
			m.failed = min(m.failed+1, 6)
			m.next = time.Now().Add(moverPoll << m.failed)
			m.log.Warn("could not move all data to the pool; will retry", "error", err)
		}
	}
}

// remember dates log indexes. All that was written before this node began to lead counts as rested.
func (m *Mover) remember(now storeState) {
	m.history = append(m.history, now)
	for len(m.history) > 1 && now.at.Sub(m.history[1].at) >= overwriteRest {
		m.history = m.history[1:]
	}
}

// forgetTerm clears the results of this term's scans, because the next leader will move data too.
func (m *Mover) forgetTerm() {
	m.history = nil
	m.mu.Lock()
	defer m.mu.Unlock()
	m.scanned = storeState{}
	m.totals = backlog.Totals{}
	m.failure = nil
	m.skips = moverSkips{}
}

// wanted reports whether a scan may find anything new.
func (m *Mover) wanted(ctx context.Context, now storeState) bool {
	m.mu.Lock()
	last, totals, rewrites := m.scanned, m.totals, len(m.rewrites)
	skipsEnd := m.skips.areOver(now, totals)
	m.mu.Unlock()
	switch {
	case now.at.Before(m.next):
		return false
	case last.at.IsZero(), last.lastWrite != now.lastWrite, totals.Busy > 0, skipsEnd:
		return true
	case totals.Resting > 0 && now.at.Sub(last.at) >= rescanAfter:
		return true
	case totals.Resting+totals.Patches > 0 && last.Space != now.Space:
		return true
	}
	return (totals.Due > 0 || rewrites > 0) && m.hasRoom(ctx)
}

// rewriteHollow queues rewrites for the pieces that findHollow found one poll ago, if they are still hollow.
func (m *Mover) rewriteHollow() {
	if len(m.found) == 0 {
		return
	}
	hollow, err := backlog.StillHollow(m.device, m.found)
	if err != nil {
		m.log.Warn("could not check mostly unused slots; will retry", "error", err)
	}
	m.found = nil
	m.Rewrite(hollow)
}

// findHollow searches for the next hollow pieces, once the earlier rewrites are done.
func (m *Mover) findHollow(ctx context.Context, now storeState) {
	m.mu.Lock()
	queued := len(m.rewrites)
	m.mu.Unlock()
	if queued > 0 || now.at.Before(m.nextSweep) || m.sweep.Done(now.lastWrite) {
		return
	}
	hollow, err := m.sweep.Step(ctx, m.device, now.lastWrite)
	if err != nil && ctx.Err() == nil {
		m.log.Warn("could not search for mostly unused slots; will retry", "error", err)
	}
	m.found = hollow
	pause := scanPause * time.Since(now.at)
	if err != nil || !m.sweep.Midway() {
		pause = max(pause, sweepAfter)
	}
	m.nextSweep = time.Now().Add(pause)
}

// round counts the backlog, and then moves what is due.
func (m *Mover) round(ctx context.Context, now storeState) error {
	policy := backlog.Policy{Quiet: fileQuiet, Rested: m.history[0].lastWrite, Held: now.snapshot}
	pause := time.Duration(scanPause)
	store := space.Store{Capacity: now.CapacityBlocks, Used: now.UsedBlocks}
	if store.Pressure() {
		policy.Quiet, policy.Urgent, pause = time.Second, true, pressurePause
	}
	var isNeeded bool
	policy.Skip, isNeeded = m.reviewSkips(now)
	start := time.Now()
	totals, err := m.scanner.Scan(ctx, m.device, policy, func(slot.Owner) error { return nil })
	if err != nil {
		return err
	}
	m.next = time.Now().Add(pause * time.Since(start))
	policy.Chosen = totals.Choose(store)
	m.mu.Lock()
	m.scanned, m.totals = now, totals
	hasWork := totals.Due > 0 || len(m.rewrites) > 0
	m.mu.Unlock()
	if !hasWork && totals.Busy == 0 {
		return nil
	}
	if hasRoom := m.hasRoom(ctx); !hasRoom || !hasWork { // Status needs the pool's state for busy files too
		return nil
	}
	repairs, rewrites := m.takeRewrites()
	opening := ctx
	if !isNeeded && len(repairs) == 0 { // each session begins under the root directory's lock
		opening = away.Optional(ctx)
	}
	err = m.session(opening, func(files *fs.Server) error {
		return cmp.Or(m.moveDue(ctx, files, policy, isNeeded), files.MovePieces(ctx, repairs, true),
			m.moveOptionally(ctx, files, rewrites, true))
	})
	if away.IsDeclined(err) {
		return m.skipRound(ctx, policy, rewrites)
	}
	return err
}

// takeRewrites empties the queue. repairs are the pieces that came from Repair.
func (m *Mover) takeRewrites() (repairs, others []slot.Owner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.rewrites {
		if m.skips.damaged[o] {
			repairs = append(repairs, o)
		} else {
			others = append(others, o)
		}
	}
	m.rewrites = nil
	m.skips.damaged = nil
	return repairs, others
}

// moveDue goes on after the failure of a file, as long as the term lasts and the pool has room. Only needed moves
// end an absence.
func (m *Mover) moveDue(ctx context.Context, files *fs.Server, policy backlog.Policy, isNeeded bool) (failure error) {
	var pieces []slot.Owner
	move := func() error {
		if isNeeded {
			return files.MovePieces(ctx, pieces, false)
		}
		return m.moveOptionally(ctx, files, pieces, false)
	}
	_, err := m.scanner.Scan(ctx, m.device, policy, func(o slot.Owner) error {
		if pieces = append(pieces, o); len(pieces) < roundPieces {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		err := move()
		if failure, pieces = cmp.Or(failure, err), pieces[:0]; err != nil && (!files.Live() || !m.hasRoom(ctx)) {
			return err
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.totals.Due = max(m.totals.Due, roundPieces*slot.PieceBlocks+1) - roundPieces*slot.PieceBlocks // an estimate
		return nil
	})
	if err != nil {
		return err
	}
	return cmp.Or(failure, move())
}
