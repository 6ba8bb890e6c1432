package fs

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/fs/internal/locality"
	"dfs/fs/layout"
	"dfs/internal/base/away"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

const (
	// sliceBuckets is the largest number of hash buckets in a slice of a directory.
	sliceBuckets = 4
	// batchTimeout bounds one batch.
	batchTimeout = 2 * time.Second
	// handOverWait bounds the wait for a batch of locks that other mounts hold. Later grants are still kept.
	handOverWait = 5 * childWait
	// busyFor is how long after a change a takeover leaves a file alone.
	busyFor = time.Second
)

// lockPrefetcher is a clerk that can take free locks without causing a revoke.
type lockPrefetcher interface {
	Prefetch(ctx context.Context, mode lockserver.Mode, ids []lockserver.LockID)
}

// siblings prefetches the locks, inodes and small contents of files that lie near the ones in use. Package locality
// chooses the batches. A batch pins no lock while it reads, so it does not delay a revoke. Only a takeover causes
// revokes. What a batch brings is cached under its lock, and is invalidated like everything else.
type siblings struct {
	ss      *session
	tracker locality.Tracker
	walks   locality.Walks
	// lastIndex is the log index that the latest read of inodes has demanded. A read that is sent before its locks
	// are granted demands the same index, because the grants often carry no higher one.
	lastIndex atomic.Uint64

	mu     sync.Mutex
	window progress.Window // for the contents in one request
}

func (s *siblings) init(ss *session) {
	s.ss = ss
	s.initWalks()
	s.tracker.Start = func(b *locality.Batch) {
		s.spawn(b, func(ctx context.Context) {
			var nodes []*node
			b.Run(ctx, func() {
				nodes = ss.nodesOf(s.members(ctx, b.Group))
				s.fetch(ctx, b, nodes)
			})
			s.loadRuns(ctx, s.mapPages(nodes)) // a listing does not wait for these
			ss.putAll(nodes)
		})
	}
}

// spawn calls run in the background, with the context of a batch.
func (s *siblings) spawn(b *locality.Batch, run func(context.Context)) {
	b.Patience = s.ss.s.overLink(b.Patience)
	s.ss.spawn(func(ctx context.Context) {
		ctx, cancel := progress.WithTimeout(b.Attach(ctx), s.ss.s.overLink(batchTimeout))
		defer cancel()
		run(ctx)
	})
}

// hasRoom is false for a cache that would evict a batch before its use.
func (s *siblings) hasRoom() bool { return s.ss.nodes.limit >= 2*locality.GroupMax }

func placeOf(dir uint64, e layout.Entry) locality.Place {
	return locality.Place{Ino: e.Ino, Dir: dir, Cookie: e.Cookie}
}

// beforeChange is called, with nothing locked, by an operation that will lock the entry's inode exclusively.
func (s *siblings) beforeChange(ctx context.Context, dir uint64, e layout.Entry) {
	s.access(placeOf(dir, e), locality.Exclusive).Wait(ctx)
}

// beforeRead is called, with nothing locked, by a read of the start of a file.
func (s *siblings) beforeRead(ctx context.Context, ino uint64) {
	// An open file without an inode has lost its lock. Another mount uses it, which says nothing about its siblings.
	if n := s.ss.nodes.peek(ino); n != nil && n.in.Load() != nil {
		s.access(n.prefetched.Place(ino), locality.Data).Wait(ctx)
	}
}

// access records that an operation needs an inode. It does not block. It returns a batch that will probably bring the
// inode, or nil. The caller waits for the batch with nothing locked.
func (s *siblings) access(at locality.Place, need locality.Need) *locality.Batch {
	ss := s.ss
	if !s.hasRoom() {
		return nil
	}
	n := ss.node(at.Ino)
	defer ss.put(n)
	n.prefetched.SetPlace(at)
	ofWalk := s.walks.Use(at.Dir, need)
	if s.ready(n, need) {
		if ofWalk == nil {
			s.tracker.Hit(&n.prefetched, need)
		}
		return nil
	}
	// If a walk has left out an inode, another mount holds its lock. A listing then requests all such locks at once.
	if ofWalk.IsRunning() || ofWalk != nil && need == locality.Attrs {
		return ofWalk
	}
	return s.tracker.Miss(at, s.sliceWidth(at.Dir), need)
}

// ready reports whether a batch would have nothing to fetch for n.
func (s *siblings) ready(n *node, need locality.Need) bool {
	in := n.in.Load() // an inode is cached only under its lock
	switch {
	case in == nil:
		return false
	case need == locality.Exclusive:
		return s.ss.be.Clerk.Held(n.id()) == lockserver.Exclusive
	case need == locality.Data:
		return s.smallBlocks(in, need) == 0 || n.data.Cached(0)
	}
	return true
}

func (s *siblings) sliceWidth(dir uint64) uint64 {
	if in := s.ss.nodes.peekInode(dir); in != nil {
		return sliceBuckets * min(layout.OpenDir(in, nil).BucketWidth(), locality.CookieEnd/sliceBuckets)
	}
	return 0
}

// fetch runs a batch. It ignores errors, because the operation that needs an inode meets them again.
func (s *siblings) fetch(ctx context.Context, b *locality.Batch, nodes []*node) {
	ss := s.ss
	missing := unloaded(nodes)
	var err error
	if b.Takeover {
		s.takeOver(ctx, nodes, modeFor(b.Need))
		err = s.loadHeld(ctx, nodes, 0)
	} else {
		err = s.loadFree(ctx, nodes, b.Need)
	}
	if err != nil {
		return
	}
	s.loadSmall(ctx, nodes, b.Need)
	for _, n := range nodes {
		if in := n.in.Load(); in != freedInode && s.ready(n, b.Need) {
			n.prefetched.Brought(b)
		}
	}
	if ss.nodes.limit >= locality.MixedInodesMax && !ss.s.isFar() {
		s.tracker.Read(b, inodeNumbers(slices.DeleteFunc(missing, s.lacksLock)))
	}
}

func modeFor(need locality.Need) lockserver.Mode {
	if need == locality.Exclusive {
		return lockserver.Exclusive
	}
	return lockserver.Shared
}

// loadFree takes those of the nodes' locks that need no revoke, and loads their inodes.
func (s *siblings) loadFree(ctx context.Context, nodes []*node, need locality.Need) error {
	return s.lockAndLoad(ctx, nodes, 0, func() { s.ss.be.Clerk.Prefetch(ctx, modeFor(need), lockIDs(nodes)) })
}

// takeOver requests the missing locks from their holders, with one message. It first reads the inodes without locks, to
// leave out busy files and numbers that their owner has not used yet. It caches each inode, unless its grant
// shows that the read may have missed a change.
func (s *siblings) takeOver(ctx context.Context, nodes []*node, mode lockserver.Mode) {
	ss, clerk := s.ss, s.ss.be.Clerk
	wanted := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return clerk.Held(n.id()) >= mode })
	slices.SortFunc(wanted, byIno)
	wanted = slices.Compact(wanted) // Acquire pins a file with several links once
	read, err := s.readInodes(ctx, wanted, s.lastIndex.Load())
	if err != nil || len(wanted) == 0 {
		return
	}
	var reqs []lockserver.Request
	var ids []lockserver.LockID
	for i, in := range read.inodes {
		if in != nil && !busy(in, ss.s.opts.Now()) {
			reqs = append(reqs, lockserver.Request{ID: wanted[i].id(), Mode: mode})
			ids = append(ids, wanted[i].id())
		}
	}
	ctx, cancel := context.WithTimeout(away.Optional(ctx), ss.s.overLink(handOverWait))
	defer cancel()
	if clerk.Acquire(ctx, reqs...) == nil {
		clerk.Unpin(ids...)
	}
	s.keepInodes(read)
}

// busy guesses whether an inode is in use: it is an orphan, or it is still being changed well after its creation.
func busy(in *layout.Inode, now time.Time) bool {
	changed := in.Ctime.Time()
	return in.Nlink == 0 || now.Sub(changed) < busyFor && changed.Sub(in.Btime.Time()) > busyFor
}

// members returns the inode numbers of a group.
func (s *siblings) members(ctx context.Context, g locality.Group) (inos []uint64) {
	if g.Dir != 0 {
		return inosOf(s.children(ctx, g))
	}
	for ino := max(g.From, layout.FirstIno); ino < g.To; ino++ {
		inos = append(inos, ino)
	}
	return inos
}

// children lists a slice of a directory from the cache, after reading its buckets.
func (s *siblings) children(ctx context.Context, g locality.Group) []DirEntry {
	ss := s.ss
	dir := ss.node(g.Dir)
	defer ss.put(dir)
	in := dir.in.Load()
	if in == nil || !in.IsDir() {
		return nil
	}
	var buckets []blockRun
	for _, b := range layout.OpenDir(in, nil).BlocksAfter(g.From, 2*sliceBuckets) {
		buckets = s.appendMissing(buckets, dir, b, 1)
	}
	s.loadRuns(ctx, buckets)
	return s.listCached(ctx, dir, g, locality.GroupMax)
}

// listCached returns at most limit entries of a slice of dir. It waits for nothing.
func (s *siblings) listCached(ctx context.Context, dir *node, g locality.Group, limit int) (entries []DirEntry) {
	ss := s.ss
	ss.ifIdle(dir, lockserver.Shared, func() {
		in := dir.in.Load()
		if in == nil || !in.IsDir() || in.Freeing() {
			return
		}
		t := ss.newTx()
		defer t.done()
		d := layout.OpenDir(in, cachedBlocks{t.vdisk(ctx, dir), &dir.data})
		// The listing stops early at a bucket that is not cached.
		_ = d.Iterate(max(g.From, 1)-1, func(e layout.Entry) bool {
			if e.Cookie < g.To && e.Name != "." && e.Name != ".." {
				entries = append(entries, dirEntryOf(e))
			}
			return e.Cookie < g.To && len(entries) < limit
		})
	})
	return entries
}

func inosOf(entries []DirEntry) (inos []uint64) {
	for _, e := range entries {
		inos = append(inos, uint64(e.Ino))
	}
	return inos
}

func lockIDs(nodes []*node) []lockserver.LockID {
	ids := make([]lockserver.LockID, len(nodes))
	for i, n := range nodes {
		ids[i] = n.id()
	}
	return ids
}

func inodeNumbers(nodes []*node) []uint64 {
	inos := make([]uint64, len(nodes))
	for i, n := range nodes {
		inos[i] = n.ino
	}
	return inos
}

// nodesOf returns the nodes of some inodes, each with a reference.
func (ss *session) nodesOf(inos []uint64) []*node {
	nodes := make([]*node, len(inos))
	for i, ino := range inos {
		nodes[i] = ss.node(ino)
	}
	return nodes
}

func (ss *session) putAll(nodes []*node) {
	for _, n := range nodes {
		ss.put(n)
	}
}
