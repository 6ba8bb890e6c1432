package fs

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/fs/layout"
	"dfs/internal/base/away"
	"dfs/lockserver"
)

// The end of a session that may be absent costs only what was contested. Between two sessions, no call runs. Before the
// next one takes calls, it decides about each open file:
//
//   - File locks go on if the leader has kept them (away.Clerk.Reclaim).
//   - Stores through a mapping are written back if the file's ctime shows that nobody has changed the file.
//
// A descriptor with a file lock fails from then on if its file has lost a lock, a change or such stores.

// verifyWait bounds the wait for the locks of mapped files, because all calls wait meanwhile.
const verifyWait = 5 * time.Second

// resumption is what waits for the next session's decisions.
type resumption struct {
	// mu is also held from the last look at the descriptors until the session takes calls: see sessionForUnlock.
	mu     sync.Mutex
	ctimes map[uint64]layout.Time // of the files whose pages may have stores that can be kept
}

// suspendOpen runs at the end of a session, before the kernel's pages are voided. It returns the open files whose
// locked descriptors may go on.
func (s *Server) suspendOpen(ss *session, open []uint64, lost map[uint64]bool) (intact map[uint64]bool) {
	if ss.be.Away == nil {
		return nil
	}
	r := &s.resumption
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctimes == nil {
		r.ctimes = map[uint64]layout.Time{}
	}
	intact = map[uint64]bool{}
	hasLostNeighbour := ss.neighboursOfLost(open, lost)
	for _, ino := range open {
		n := ss.nodes.peek(ino)
		if !ss.hasResumed || n == nil || !n.kernel.MayHaveDirtyPages() {
			intact[ino] = !lost[ino]
			continue
		}
		in := n.in.Load()
		isVoid := s.refusesStores(ss, ino)
		if in != nil && !isVoid && !hasLostNeighbour(n) {
			intact[ino] = true
			r.ctimes[ino] = in.Ctime
		}
	}
	return intact
}

// neighboursOfLost returns whether a file's directory has an open file that lost a change, which may be that file.
// A mapping may describe such a neighbour. For example, SQLite's -shm file indexes the frames of its -wal file. With the
// index but without the frames, a checkpoint would copy zeros into the database.
func (ss *session) neighboursOfLost(open []uint64, lost map[uint64]bool) func(*node) bool {
	const unknownDir = 0
	dirOf := func(n *node) uint64 {
		if n != nil && n.at.Load() != nil {
			return n.at.Load().dir
		}
		return unknownDir
	}
	dirs := map[uint64]bool{}
	for _, ino := range open {
		if n := ss.nodes.peek(ino); lost[ino] && !isDirectory(n) {
			dirs[dirOf(n)] = true
		}
	}
	return func(n *node) bool {
		dir := dirOf(n)
		return dirs[dir] || dirs[unknownDir] || dir == unknownDir && len(dirs) > 0
	}
}

func isDirectory(n *node) bool {
	if n == nil {
		return false
	}
	in := n.in.Load()
	return in != nil && in.IsDir()
}

// resume decides about the open files, and then lets operations use ss.
func (s *Server) resume(ctx context.Context, ss *session) {
	if ss.be.Away == nil {
		s.publish(ss)
		return
	}
	bctx, cancel := s.bound(ctx)
	defer cancel()
	unused := map[away.FileOwner]bool{}
	for _, o := range ss.be.Away.Reclaim(bctx, s.handles.fileOwners()) {
		unused[o] = true
	}
	reclaimed := maps.Clone(unused)
	r := &s.resumption
	unchanged := ss.unchangedFiles(ctx, r.snapshot())

	r.mu.Lock()
	defer r.mu.Unlock()
	if ss.ctx.Err() != nil {
		return // the next session decides
	}
	s.handles.each(func(h *handle) {
		_, hasStores := r.ctimes[h.ino]
		if hasStores {
			h.hold(ss) // for the next suspendOpen
		}
		owners := h.fileOwners()
		hasLostLock := slices.ContainsFunc(owners, func(o away.FileOwner) bool { return !reclaimed[o] })
		if hasLostLock || hasStores && !unchanged[h.ino] {
			h.breakIfLocked()
		}
		for _, o := range owners {
			delete(unused, o)
		}
	})
	maps.DeleteFunc(unchanged, func(ino uint64, _ bool) bool { _, hasStores := r.ctimes[ino]; return !hasStores })
	ss.keptStores = unchanged
	ss.hasResumed = true
	r.ctimes = nil
	for o := range unused { // closed meanwhile
		ss.be.Clerk.ReleaseFileLocks(lockserver.LockID(o.Ino), o.Owner, o.Flock)
	}
	s.publish(ss)
}

func (r *resumption) snapshot() map[uint64]layout.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.ctimes)
}

// unchangedFiles locks the files, and returns those that still have their ctime. From then on, a revoke of such a lock
// waits for the write-back of the pages.
func (ss *session) unchangedFiles(ctx context.Context, ctimes map[uint64]layout.Time) map[uint64]bool {
	ctx, cancel := context.WithTimeout(ctx, verifyWait)
	defer cancel()
	var mu sync.Mutex
	unchanged := map[uint64]bool{}
	var g errgroup.Group
	g.SetLimit(claimsAtOnce)
	for ino, ctime := range ctimes {
		g.Go(func() error {
			return ss.withInode(ctx, exclusive(ino), func(n *node, in *layout.Inode) error {
				if in.Ctime == ctime {
					n.kernel.NotePages()
					mu.Lock()
					defer mu.Unlock()
					unchanged[ino] = true
				}
				return nil
			})
		})
	}
	if err := g.Wait(); err != nil {
		ss.s.log.Warn("could not check an open file; stores through its mappings are lost", "err", err)
	}
	return unchanged
}

// refusesStores reports whether the file's pages may date from an ended session that ss does not continue.
func (s *Server) refusesStores(ss *session, ino uint64) bool {
	return !ss.keptStores[ino] && s.kernel.RefusesWriteBack(ino)
}

// storesFailed is called after a failed write-back. Between sessions, those were stores that the next one would keep.
func (s *Server) storesFailed(ino uint64) {
	r := &s.resumption
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, hasStores := r.ctimes[ino]; !hasStores {
		return
	}
	delete(r.ctimes, ino)
	s.handles.each(func(h *handle) {
		if h.ino == ino {
			h.breakIfLocked()
		}
	})
}

// sessionForUnlock returns the session that holds the file locks of an owner whom the descriptors have just forgotten.
// If it returns nil, resume will release them.
func (s *Server) sessionForUnlock() *session {
	if ss := s.cur.Load(); ss != nil {
		return ss
	}
	s.resumption.mu.Lock()
	defer s.resumption.mu.Unlock()
	return s.cur.Load()
}

// forgetOwner is for a close between two sessions.
func (t *handleTable) forgetOwner(ino uint64, o lockOwner) {
	for _, h := range t.lockers(ino) {
		h.mu.Lock()
		h.owners = slices.DeleteFunc(h.owners, func(other lockOwner) bool { return other == o })
		h.mu.Unlock()
	}
}

func (t *handleTable) fileOwners() (owners []away.FileOwner) {
	t.each(func(h *handle) { owners = append(owners, h.fileOwners()...) })
	return owners
}

// fileOwners returns the owners of the descriptor's file locks, unless those are lost.
func (h *handle) fileOwners() (owners []away.FileOwner) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.broken {
		return nil
	}
	for _, o := range h.owners {
		owners = append(owners, away.FileOwner{Ino: h.ino, Owner: o.owner, Flock: o.flock})
	}
	return owners
}

func (h *handle) breakIfLocked() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.broken = h.broken || len(h.owners) > 0
}
