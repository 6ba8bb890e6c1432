package prefetch

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/fs/layout"
	"dfs/internal/vocab/away"
	"dfs/lockserver"
)

// A batch reads without pins, so it delays no revoke. It pins each inode afterwards, and caches what it has read only if
// nobody can have changed that meanwhile. It holds references, so the nodes keep the evidence of a local change.

const (
	// revokesWait bounds the wait for locks that other mounts hold. Later grants are still kept.
	revokesWait = 50 * time.Millisecond
	// busyFor is how long after a change the takeover of a group leaves a file alone.
	busyFor = time.Second
)

// loadFor takes those of the nodes' locks that b may take, and loads their inodes. It returns its first read.
func (p *Prefetcher) loadFor(ctx context.Context, b *Batch, nodes []Node, mode lockserver.Mode) (inodeRead, error) {
	lacking := sortedWithout(nodes, func(n Node) bool { return p.holds(n, mode) })
	take := func(nodes []Node) { p.request(ctx, nodes, mode)() }
	switch {
	case !b.takeover:
		return p.lockAndLoad(ctx, nodes, 0, func() { p.ss.Clerk().Prefetch(ctx, mode, locksOf(lacking)) })
	case b.walk != nil: // the program's listings would ask for each of these locks
		return p.lockAndLoad(ctx, nodes, 0, func() { take(lacking) })
	}
	// A group is only a guess. So its takeover leaves out busy files, and numbers that their owner has not used yet.
	read, err := p.readInodes(ctx, lacking, p.lastIndex.Load())
	if err != nil {
		return read, err
	}
	var idle []Node
	for i, in := range read.inodes {
		if in != nil && !isBusy(in, p.ss.Now()) {
			idle = append(idle, lacking[i])
		}
	}
	take(idle)
	p.keepInodes(read)
	_, err = p.loadHeld(ctx, nodes, 0)
	return read, err
}

// isBusy guesses whether an inode is in use: it is an orphan, or it is still being changed well after its creation.
func isBusy(in *layout.Inode, now time.Time) bool {
	changed := in.Ctime.Time()
	return in.Nlink == 0 || now.Sub(changed) < busyFor && changed.Sub(in.Btime.Time()) > busyFor
}

// request asks for the locks of distinct nodes in one message, and pins all or none. It ends no mount's absence.
func (p *Prefetcher) request(ctx context.Context, nodes []Node, mode lockserver.Mode) (unpin func()) {
	var reqs []lockserver.Request
	for _, n := range nodes {
		reqs = append(reqs, lockserver.Request{ID: n.LockID(), Mode: mode})
	}
	ctx, cancel := context.WithTimeout(away.Optional(ctx), revokesWait+p.Rules().Patience)
	defer cancel()
	if p.ss.Clerk().Acquire(ctx, reqs...) != nil {
		return func() {}
	}
	return func() { p.ss.Clerk().Unpin(locksOf(nodes)...) }
}

// lockAndLoad calls lock, which requests locks of the nodes, and loads the inodes of those that it gets, at index or
// later. An inode that was read beside its lock is read again if the grant shows that a change may be missing.
func (p *Prefetcher) lockAndLoad(ctx context.Context, nodes []Node, index uint64, lock func()) (inodeRead, error) {
	if !p.Rules().readsBesideLocks {
		lock()
		return p.loadHeld(ctx, nodes, index)
	}
	var locking sync.WaitGroup
	locking.Go(lock)
	read, err := p.readInodes(ctx, unloaded(nodes), max(index, p.lastIndex.Load()))
	locking.Wait()
	if err != nil {
		return read, err
	}
	p.keepInodes(read)
	outdated := sortedWithout(read.nodes, func(n Node) bool { return p.isCurrent(n, read.index) })
	_, err = p.loadHeld(ctx, outdated, index)
	return read, err
}

// loadHeld reads, at index or later, those inodes that are not cached and whose locks are held.
func (p *Prefetcher) loadHeld(ctx context.Context, nodes []Node, index uint64) (inodeRead, error) {
	held := slices.DeleteFunc(unloaded(nodes), func(n Node) bool { return !p.holds(n, lockserver.Shared) })
	read, err := p.readInodes(ctx, held, index)
	p.keepInodes(read)
	return read, err
}

// inodeRead is the inodes of some nodes at one index of the log. A free or damaged inode is nil.
type inodeRead struct {
	nodes  []Node
	inodes []*layout.Inode
	index  uint64
	bytes  int64 // about what the link has carried
	took   time.Duration
}

// readInodes reads in one request, at index or later. It needs no locks, and caches nothing.
func (p *Prefetcher) readInodes(ctx context.Context, nodes []Node, index uint64) (inodeRead, error) {
	if len(nodes) == 0 {
		return inodeRead{}, nil
	}
	var spans []blockstore.ReadSpan
	for _, n := range nodes {
		spans = appendSpan(spans, layout.InodeAddr(inoOf(n)), 1)
		index = max(index, p.ss.Clerk().MinIndex(n.LockID()))
	}
	index = max(index, p.ss.MinIndex(nodes[0]))
	p.lastIndex.Store(index)
	began := time.Now()
	blocks, index, err := p.ss.ReadPacked(ctx, spans, index)
	if err != nil {
		return inodeRead{}, err
	}
	read := inodeRead{nodes: nodes, inodes: make([]*layout.Inode, len(nodes)), index: index, took: time.Since(began)}
	block := make([]byte, blockSize)
	for i, n := range nodes {
		blocks[i].Unpack(block)
		read.bytes += inodeBytesMin
		if in, err := layout.DecodeInode(inoOf(n), block); err == nil {
			read.inodes[i] = in
			read.bytes += int64(len(in.Inline))
		}
	}
	return read, nil
}

// keepInodes caches the current inodes of a read whose locks are held. A local change has left its inode cached.
func (p *Prefetcher) keepInodes(read inodeRead) {
	for i, n := range read.nodes {
		if in := read.inodes[i]; in != nil {
			p.ss.IfIdle(n, func() {
				if n.Inode() == nil && p.isCurrent(n, read.index) {
					p.ss.Keep(n, in)
				}
			})
		}
	}
}

// isCurrent reports whether a read at index has all changes that other mounts made before n's lock was granted.
func (p *Prefetcher) isCurrent(n Node, index uint64) bool {
	return p.ss.Clerk().MinIndex(n.LockID()) <= index
}

func (p *Prefetcher) holds(n Node, mode lockserver.Mode) bool {
	return p.ss.Clerk().Held(n.LockID()) >= mode
}

// sortedWithout returns the other nodes in ascending order, each once.
func sortedWithout(nodes []Node, leaveOut func(Node) bool) []Node {
	rest := slices.DeleteFunc(slices.Clone(nodes), leaveOut)
	slices.SortFunc(rest, func(a, b Node) int { return cmp.Compare(a.LockID(), b.LockID()) })
	return slices.Compact(rest)
}

func unloaded(nodes []Node) []Node {
	return sortedWithout(nodes, func(n Node) bool { return n.Inode() != nil })
}

func locksOf(nodes []Node) (ids []lockserver.LockID) {
	for _, n := range nodes {
		ids = append(ids, n.LockID())
	}
	return ids
}

func inoOf(n Node) uint64          { return uint64(n.LockID()) }
func exists(in *layout.Inode) bool { return in != nil && in.Mode != 0 }
func isDir(in *layout.Inode) bool  { return in != nil && in.IsDir() }
