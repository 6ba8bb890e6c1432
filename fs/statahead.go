package fs

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/errors"
	"dfs/lockserver"
)

// Stat-ahead. A program that visits many names of a directory usually does so in listing order, or in creation
// order, which is the order of the inode numbers. Each child that is not cached costs one lock request and one read.
// After a few sequential misses the prefetcher gets the next children too: one message for the locks, one for the inodes.
const (
	// statAheadRuns is how many sequential misses start prefetching.
	statAheadRuns = 2
	// statAheadFirst and statAheadMax are the first and the largest number of children in a batch.
	statAheadFirst, statAheadMax = 16, 64
	// statAheadSlack is how many inode numbers a sequence may skip. Other directories' files lie between.
	statAheadSlack = 16
	// statAheadWait bounds one batch. After that, single reads go on and can try another replica.
	statAheadWait = 2 * time.Second
	// statAheadRemovals is how many batches after a removal take Exclusive locks, which further removals need.
	statAheadRemovals = 4
)

// statAhead tracks the misses in one directory.
type statAhead struct {
	mu         sync.Mutex
	byPosition sequences
	byIno      sequences
	removals   int           // batches left that take Exclusive locks
	busy       chan struct{} // closed when the running batch ends
}

// sequences tracks several streams of misses, most recent first, since several tasks may work in one directory.
type sequences [4]sequence

type sequence struct {
	from, next uint64 // [from, next) was missed or prefetched last
	run        int    // the number of sequential misses
}

// miss records a miss, and reports whether a batch already covers it.
func (q *sequences) miss(at, slack uint64) (fetched bool) {
	i := slices.IndexFunc(q[:], func(s sequence) bool { return at >= s.from && at <= s.next+slack && s.next > 0 })
	s := sequence{from: at, next: at + 1}
	switch {
	case i < 0:
		i = len(q) - 1 // the least recent one is replaced
	case at < q[i].next:
		return true
	default:
		s.run = q[i].run + 1
	}
	copy(q[1:], q[:i])
	q[0] = s
	return false
}

// count is the size of the batch for the last miss, or 0 for no batch.
func (q *sequences) count() int {
	if q[0].run < statAheadRuns {
		return 0
	}
	return min(statAheadFirst<<min(q[0].run-statAheadRuns, 8), statAheadMax)
}

// statAheadOf returns the directory's tracker, which is made at first use.
func (n *node) statAheadOf() *statAhead {
	if a := n.statAhead.Load(); a != nil {
		return a
	}
	n.statAhead.CompareAndSwap(nil, new(statAhead))
	return n.statAhead.Load()
}

// removed records that a name was removed from the directory.
func (a *statAhead) removed() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.removals = statAheadRemovals
}

// choose records a miss of e and returns the batch to prefetch. It guesses no inode number above last.
func (a *statAhead) choose(d *layout.Dir, e layout.Entry, last uint64) (batch []DirEntry, err error) {
	listed, numbered := a.miss(d, e, last)
	if listed == 0 {
		for i := range numbered {
			batch = append(batch, DirEntry{Ino: Ino(e.Ino + uint64(i))})
		}
		return batch, nil
	}
	next := e.Cookie + 1
	err = d.Iterate(e.Cookie-1, func(e layout.Entry) bool {
		batch = append(batch, DirEntry{Name: e.Name, Ino: Ino(e.Ino)})
		next = e.Cookie + 1
		return len(batch) < listed
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := &a.byPosition[0]; s.from == e.Cookie {
		s.next = next
	}
	return batch, err
}

// miss returns the size of the batch from e on, in listing order or in inode order. Listing order wins, because those
// children certainly exist.
func (a *statAhead) miss(d *layout.Dir, e layout.Entry, last uint64) (listed, numbered int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fetched := a.byPosition.miss(e.Cookie, d.BucketWidth()/4)
	if fetched = a.byIno.miss(e.Ino, statAheadSlack) || fetched; fetched {
		return 0, 0
	}
	if listed = a.byPosition.count(); listed > 0 {
		return listed, 0
	}
	if numbered = min(a.byIno.count(), int(min(last+1-e.Ino, statAheadMax))); numbered > 0 {
		a.byIno[0].next = e.Ino + uint64(numbered)
	}
	return 0, numbered
}

// mode is the lock mode for the next batch.
func (a *statAhead) mode() lockserver.Mode {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.removals == 0 {
		return lockserver.Shared
	}
	a.removals--
	return lockserver.Exclusive
}

// once waits for the running batch, which probably covers the miss. If none runs and there are some to fetch, it calls
// fetch.
func (a *statAhead) once(ctx context.Context, some bool, fetch func() error) error {
	a.mu.Lock()
	if busy := a.busy; busy != nil {
		a.mu.Unlock()
		select {
		case <-busy:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if !some {
		a.mu.Unlock()
		return nil
	}
	done := make(chan struct{})
	a.busy = done
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.busy = nil
		close(done)
	}()
	return fetch()
}

// cached reports whether an inode is loaded and its lock is held in at least that mode.
func (p *prefetcher) cached(ino uint64, mode lockserver.Mode) bool {
	if p.ss.be.Clerk.Held(lockserver.LockID(ino)) < mode {
		return false
	}
	t := &p.ss.nodes
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.nodes[ino]
	return n != nil && n.in.Load() != nil
}

// afterMiss is called, with nothing locked, for a name whose inode is not cached. If the miss continues a sequence, it
// prefetches that inode and the next ones.
func (p *prefetcher) afterMiss(ctx context.Context, dir uint64, name string, mode lockserver.Mode) error {
	ss := p.ss
	if ss.nodes.limit < 2*statAheadMax {
		return nil // so small a cache would evict them before they are used
	}
	var batch []DirEntry
	var index uint64
	var a *statAhead
	err := ss.do1(ctx, shared(dir), func(n *node) error {
		t := ss.newTx()
		defer t.done()
		d, err := ss.openDir(ctx, t, n)
		if err != nil {
			return err
		}
		e, err := d.Lookup(name)
		if err != nil {
			return err
		}
		greatest, err := d.GreatestNear(name)
		if err != nil {
			return err
		}
		ss.s.given.saw(greatest)
		a, index = n.statAheadOf(), ss.minIndex(n.id())
		batch, err = a.choose(d, e, ss.s.given.upTo.Load())
		return err
	})
	if errors.Is(err, errors.KindNotExist) {
		return nil // removed meanwhile
	}
	if err != nil {
		return err
	}
	err = a.once(ctx, len(batch) > 0, func() error {
		wctx, cancel := context.WithTimeout(ctx, statAheadWait)
		defer cancel()
		return p.inodes(wctx, batch, max(mode, a.mode()), index)
	})
	if isSessionEnd(err) || ctx.Err() != nil {
		return err
	}
	return nil // the operation that needs an inode meets its error again
}

// allCached reports whether all children are loaded and their locks are held.
func (p *prefetcher) allCached(batch []DirEntry) bool {
	for _, e := range batch {
		if e.Name == "." || e.Name == ".." {
			continue
		}
		if p.ss.be.Clerk.Held(lockserver.LockID(e.Ino)) == lockserver.None {
			return false
		}
		n := p.ss.node(uint64(e.Ino))
		loaded := n.in.Load() != nil
		p.ss.put(n)
		if !loaded {
			return false
		}
	}
	return true
}

// inodes takes the children's locks with one Acquire and reads their inodes in one request. It waits only briefly for
// locks that others use. The caller then reads those attributes without a lock, see Lookup.
func (p *prefetcher) inodes(ctx context.Context, batch []DirEntry, mode lockserver.Mode, dirIndex uint64) error {
	var reqs []lockserver.Request
	for _, e := range batch {
		if id := lockserver.LockID(e.Ino); e.Name != "." && e.Name != ".." && p.ss.be.Clerk.Held(id) < mode {
			reqs = append(reqs, lockserver.Request{ID: id, Mode: mode})
		}
	}
	// Several links of one file are one request, because Acquire pins it once.
	slices.SortFunc(reqs, func(a, b lockserver.Request) int { return cmp.Compare(a.ID, b.ID) })
	reqs = slices.Compact(reqs)
	if len(reqs) > 0 {
		wctx, cancel := context.WithTimeout(ctx, 5*childWait)
		err := p.ss.be.Clerk.Acquire(wctx, reqs...)
		cancel()
		if err == nil {
			ids := make([]lockserver.LockID, 0, len(reqs))
			for _, r := range reqs {
				ids = append(ids, r.ID)
			}
			defer p.ss.be.Clerk.Unpin(ids...)
		} else if isSessionEnd(err) || ctx.Err() != nil {
			return err
		}
	}
	return p.loadInodes(ctx, batch, dirIndex)
}

// loadInodes reads the children that are not loaded and whose locks can be had without a wait.
func (p *prefetcher) loadInodes(ctx context.Context, batch []DirEntry, dirIndex uint64) error {
	ss := p.ss
	var nodes []*node
	var spans []blockstore.ReadSpan
	index := dirIndex
	defer func() {
		for _, n := range nodes {
			n.lk.unlock(false)
			ss.be.Clerk.Unpin(n.id())
			ss.put(n)
		}
	}()
	for _, e := range batch {
		id := lockserver.LockID(e.Ino)
		if e.Name == "." || e.Name == ".." || !ss.be.Clerk.TryAcquire(lockserver.Request{ID: id, Mode: lockserver.Shared}) {
			continue
		}
		n := ss.node(uint64(e.Ino))
		if n.in.Load() != nil || !n.lk.tryLock(false) {
			ss.be.Clerk.Unpin(id)
			ss.put(n)
			continue
		}
		n.kernel.Pinned(lockserver.Shared)
		nodes = append(nodes, n)
		a := layout.InodeAddr(n.ino)
		spans = append(spans, blockstore.ReadSpan{VDisk: a.VDisk, Block: a.Block, Count: 1})
		index = max(index, ss.minIndex(id))
	}
	if len(spans) == 0 {
		return nil
	}
	res, err := ss.read(ctx, spans, index)
	if err != nil {
		return err
	}
	for i, n := range nodes {
		in, err := ss.decodeInode(n.ino, res[i].Data)
		if err != nil {
			continue // plusEntry reports it for that entry alone
		}
		if n.in.Load() == nil {
			n.loaded(in)
		}
	}
	return nil
}
