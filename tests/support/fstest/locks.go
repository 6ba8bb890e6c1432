package fstest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/lockstate"
	"dfs/lockserver"
)

// Locks is a lock service that the clerks of several file servers share. Grants are FIFO for
// each lock; a conflicting holder is revoked as the real clerk does it: PrepareRevoke, then, without pins, Revoke.
type Locks struct {
	// ExpectsUnallocated allows requests for inodes that were never allocated.
	ExpectsUnallocated bool

	mu     sync.Mutex
	locks  map[lockserver.LockID]*lockState
	files  []fileLock
	owners []*Clerk // of inode ranges
	// revokes counts the revokes sent.
	revokes int
}

type lockState struct {
	holders map[*Clerk]*holding
	queue   []*request
	index   uint64          // greatest release index
	open    map[*Clerk]bool // who told at a release that it has the inode open
}

type holding struct {
	mode     lockserver.Mode
	pins     int
	revoking bool // no new pins
	asked    bool // a revoke goroutine runs
	to       lockserver.Mode
	idle     chan struct{}
	// elsewhere: another had told, when it was granted, that it has the inode open.
	elsewhere bool
}

type request struct {
	c    *Clerk
	mode lockserver.Mode
	got  chan struct{}
	done bool
}

// NewLocks makes an empty lock service.
func NewLocks() *Locks { return &Locks{locks: map[lockserver.LockID]*lockState{}} }

// Revokes tells how many revokes were sent so far.
func (t *Locks) Revokes() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.revokes
}

// Clerk is one file server's lockserver.Clerk.
type Clerk struct {
	Notices *feed.Outbox // nil: the file server announces nothing
	// Absence is what Away returns.
	Absence   away.Clerk
	OnDiscard func(ino, index uint64) // may be nil

	t      *Locks
	store  *Store
	holder lockserver.Holder
	ranges []blockstore.InodeRange
	given  map[lockserver.LockID]bool // of the ranges: not implicit any more
	ended  bool
	absent absence
	lease  func() time.Duration
}

// NewClerk makes a clerk for the session of store; holder is told of revokes.
func (t *Locks) NewClerk(store *Store, holder lockserver.Holder) *Clerk {
	return &Clerk{t: t, store: store, holder: holder, given: map[lockserver.LockID]bool{}}
}

// End ends the session: its writer is fenced, its locks are free, the holder is told.
func (c *Clerk) End(cause error) {
	c.store.Fence()
	c.t.mu.Lock()
	c.ended = true
	c.store.d.mu.Lock()
	index := c.store.d.index
	c.store.d.mu.Unlock()
	for id, st := range c.t.locks {
		delete(st.open, c)
		st.index = max(st.index, index)
		if h := st.holders[c]; h != nil {
			delete(st.holders, c)
			if h.idle != nil {
				close(h.idle)
				h.idle = nil
			}
		}
		c.t.grant(id, st)
	}
	c.t.files = slices.DeleteFunc(c.t.files, func(f fileLock) bool { return f.c == c })
	c.t.mu.Unlock()
	c.holder.SessionEnded(cause)
}

func (t *Locks) state(id lockserver.LockID) *lockState {
	st := t.locks[id]
	if st == nil {
		st = &lockState{holders: map[*Clerk]*holding{}, open: map[*Clerk]bool{}}
		t.locks[id] = st
	}
	return st
}

// own makes an implicitly held lock an explicit one.
func (c *Clerk) own(id lockserver.LockID) {
	if id.Fixed() || c.given[id] {
		return
	}
	for _, r := range c.ranges {
		if uint64(id) >= r.First && uint64(id)-r.First < r.Count {
			c.given[id] = true
			st := c.t.state(id)
			if len(st.holders) != 0 {
				panic("fstest: an inode of a fresh range is held by another")
			}
			st.holders[c] = &holding{mode: lockserver.Exclusive}
		}
	}
}

// ownAll materializes implicit locks of all clerks that own id.
func (t *Locks) ownAll(id lockserver.LockID) {
	for _, c := range t.owners {
		if !c.ended {
			c.own(id)
		}
	}
}

// Acquire pins locks, one after another in the agreed order.
func (c *Clerk) Acquire(ctx context.Context, reqs ...lockserver.Request) error {
	reqs = slices.Clone(reqs)
	slices.SortStableFunc(reqs, func(a, b lockserver.Request) int {
		if a.ID.Before(b.ID) {
			return -1
		} else if b.ID.Before(a.ID) {
			return 1
		}
		return int(b.Mode) - int(a.Mode)
	})
	reqs = slices.CompactFunc(reqs, func(a, b lockserver.Request) bool { return a.ID == b.ID })
	for i, r := range reqs {
		if err := c.acquire(ctx, r); err != nil {
			for _, q := range reqs[:i] {
				c.Unpin(q.ID)
			}
			return err
		}
	}
	return nil
}

// AcquireReading implements lockserver.Clerk. What it brings is as old as it may be.
func (c *Clerk) AcquireReading(ctx context.Context, r lockserver.Request, spans ...blockstore.ReadSpan) (*lockserver.Brought, error) {
	if c.TryAcquire(r) {
		return nil, nil
	}
	if err := c.Acquire(ctx, r); err != nil {
		return nil, err
	}
	index := c.MinIndex(r.ID)
	c.store.d.mu.Lock()
	defer c.store.d.mu.Unlock()
	return &lockserver.Brought{ID: r.ID, Index: index, Spans: spans, Blocks: c.store.d.readLocked(spans, index)}, nil
}

// Prefetch takes those of the locks that need no revoke and no wait, as lockserver.SessionClerk does.
func (c *Clerk) Prefetch(_ context.Context, mode lockserver.Mode, ids []lockserver.LockID) {
	c.store.d.mu.Lock()
	end := lockserver.LockID(c.store.d.nextIno)
	c.store.d.mu.Unlock()
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	for _, id := range ids {
		if c.ended || id >= end {
			continue
		}
		c.t.ownAll(id)
		st := c.t.state(id)
		free := len(st.queue) == 0
		for other, h := range st.holders {
			shares := mode == lockserver.Shared && h.mode == lockserver.Shared
			free = free && !h.asked && (other == c && h.mode < mode || other != c && shares)
		}
		if free {
			st.queue = append(st.queue, &request{c: c, mode: mode, got: make(chan struct{})})
			c.t.grant(id, st)
			st.holders[c].pins--
		}
	}
}

// checkGiven refuses the lock of an inode that does not exist yet. Unless the test expects that, it is a defect, because
// only a damaged directory leads to such an inode.
func (d *Disk) checkGiven(id lockserver.LockID, isExpected bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if id.Fixed() || uint64(id) < d.nextIno {
		return nil
	}
	if !isExpected && d.defect == nil {
		d.defect = fmt.Errorf("the lock of inode %d was asked for, which was never given out", id)
	}
	return errors.New(errors.KindStale, "inode %d %w", id, lockstate.ErrNoInode)
}

func (c *Clerk) acquire(ctx context.Context, r lockserver.Request) error {
	if err := c.store.d.checkGiven(r.ID, c.t.ExpectsUnallocated); err != nil {
		return err
	}
	c.t.mu.Lock()
	if c.ended {
		c.t.mu.Unlock()
		return errors.Of(errors.KindSessionEnded)
	}
	if c.tryLocked(r) {
		c.t.mu.Unlock()
		return nil
	}
	if away.IsOptional(ctx) && c.isBlockedByAbsent(r) {
		c.t.mu.Unlock()
		return away.ErrDeclined
	}
	st := c.t.state(r.ID)
	q := &request{c: c, mode: r.Mode, got: make(chan struct{})}
	st.queue = append(st.queue, q)
	c.t.grant(r.ID, st)
	c.t.mu.Unlock()
	select {
	case <-q.got:
	case <-ctx.Done():
		c.t.mu.Lock()
		if !q.done {
			defer c.t.mu.Unlock()
			st.queue = slices.DeleteFunc(st.queue, func(x *request) bool { return x == q })
			c.t.grant(r.ID, st)
			return errors.New(errors.KindOf(ctx.Err()), "waiting for lock %d: %w", r.ID, ctx.Err())
		}
		c.t.mu.Unlock()
	}
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	if c.ended {
		return errors.Of(errors.KindSessionEnded)
	}
	return nil
}

// tryLocked pins a lock that is held and not being revoked.
func (c *Clerk) tryLocked(r lockserver.Request) bool {
	if c.ended {
		return false
	}
	c.own(r.ID)
	st := c.t.state(r.ID)
	h := st.holders[c]
	if h == nil || h.mode < r.Mode || h.revoking && r.Mode > h.to {
		return false
	}
	h.pins++
	return true
}

// TryAcquire pins without waiting.
func (c *Clerk) TryAcquire(r lockserver.Request) bool {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	return c.tryLocked(r)
}

// Unpin undoes an Acquire.
func (c *Clerk) Unpin(ids ...lockserver.LockID) {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	for _, id := range ids {
		h := c.t.state(id).holders[c]
		if h == nil {
			if c.ended {
				continue
			}
			panic("fstest: unpin of a lock that is not held")
		}
		if h.pins--; h.pins < 0 {
			panic("fstest: unpin of a lock without pins")
		}
		if h.pins == 0 && h.idle != nil {
			close(h.idle)
			h.idle = nil
		}
	}
}

// grant gives the lock to the requests at the head that fit, and revokes what is in the way of the next.
func (t *Locks) grant(id lockserver.LockID, st *lockState) {
	for len(st.queue) > 0 {
		q := st.queue[0]
		if q.c.ended {
			q.done = true
			close(q.got)
			st.queue = st.queue[1:]
			continue
		}
		t.ownAll(id)
		own, blocked := st.holders[q.c], false
		if own != nil && own.revoking {
			blocked = true
		}
		for c, h := range st.holders {
			if c != q.c && (q.mode == lockserver.Exclusive || h.mode == lockserver.Exclusive) {
				blocked = true
				to := lockserver.None
				if q.mode == lockserver.Shared {
					to = lockserver.Shared
				}
				t.revoke(id, c, h, to)
			}
		}
		if blocked {
			return
		}
		if own == nil {
			own = &holding{}
			st.holders[q.c] = own
		}
		own.mode = max(own.mode, q.mode)
		delete(st.open, q.c)
		own.elsewhere = len(st.open) > 0
		own.pins++
		q.done = true
		close(q.got)
		st.queue = st.queue[1:]
	}
}

func (t *Locks) revoke(id lockserver.LockID, c *Clerk, h *holding, to lockserver.Mode) {
	if h.asked {
		return
	}
	h.asked = true
	if c.absent != present {
		c.need()
		return
	}
	t.revokes++
	go func() {
		c.holder.PrepareRevoke(id, to)
		t.mu.Lock()
		h.revoking, h.to = true, to
		for h.pins > 0 && !c.ended {
			idle := make(chan struct{})
			h.idle = idle
			t.mu.Unlock()
			<-idle
			t.mu.Lock()
		}
		ended := c.ended
		t.mu.Unlock()
		if ended {
			return
		}
		index, open, err := c.holder.Revoke(id, to)
		t.mu.Lock()
		defer t.mu.Unlock()
		if c.ended || err != nil {
			return
		}
		st := t.state(id)
		st.index = max(st.index, index)
		h.revoking, h.asked, h.mode = false, false, to
		if to == lockserver.None {
			delete(st.holders, c)
			if delete(st.open, c); open {
				st.open[c] = true
			}
		}
		t.grant(id, st)
	}()
}

// Held tells the mode held now.
func (c *Clerk) Held(id lockserver.LockID) lockserver.Mode {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.own(id)
	if st := c.t.locks[id]; st != nil && st.holders[c] != nil {
		return st.holders[c].mode
	}
	return lockserver.None
}

// MinIndex is the greatest release index.
func (c *Clerk) MinIndex(id lockserver.LockID) uint64 {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	if st := c.t.locks[id]; st != nil {
		return st.index
	}
	return 0
}

// OwnInodes notes a fresh range.
func (c *Clerk) OwnInodes(r blockstore.InodeRange) {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.ranges = append(c.ranges, r)
	if !slices.Contains(c.t.owners, c) {
		c.t.owners = append(c.t.owners, c)
	}
}

// OpenElsewhere tells what other clerks had told, when the lock was granted, as they released it.
func (c *Clerk) OpenElsewhere(id lockserver.LockID) bool {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	h := c.t.state(id).holders[c]
	return h != nil && h.elsewhere
}

// GiveBack lets the lock go.
func (c *Clerk) GiveBack(ctx context.Context, id lockserver.LockID) error {
	c.t.mu.Lock()
	st := c.t.state(id)
	h := st.holders[c]
	c.t.mu.Unlock()
	for {
		c.t.mu.Lock()
		gone := h == nil || st.holders[c] != h || c.ended
		if !gone {
			c.t.revoke(id, c, h, lockserver.None)
		}
		c.t.mu.Unlock()
		if gone {
			return nil
		}
		if retry.Sleep(ctx, time.Millisecond) != nil {
			return errors.New(errors.KindOf(ctx.Err()), "giving lock %d back: %w", id, ctx.Err())
		}
	}
}

// Session names the writer.
func (c *Clerk) Session() blockstore.Session { return c.store.session }

// Epoch is always 1.
func (c *Clerk) Epoch() blockstore.Epoch { return 1 }

// Close ends the session without telling the holder.
func (c *Clerk) Close(ctx context.Context) error {
	c.store.Fence()
	return nil
}
