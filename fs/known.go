package fs

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/retry"
)

// forgetWait is the longest that statfs waits for the kernel to forget removed files.
const forgetWait = time.Second

// knownTable holds the inodes that lost their last name through this server's kernel and that it has not forgotten yet: directories
// removed, inodes replaced by a rename, files unlinked while open. They are orphans that nobody needs to have open any more: a process may have one
// as its working directory, as an O_PATH descriptor, or be between looking a name up, which leads to something at any time, and opening what it led to.
type knownTable struct {
	mu  sync.Mutex
	set map[uint64]struct{}
	// awaited has those with data, until the reaper has them or a statfs has waited for them in vain.
	awaited map[uint64]struct{}
}

// note adds ino if the tx, committed, left it to the kernel. The inode is locked exclusive.
func (k *knownTable) note(t *tx, ino uint64) {
	i := slices.IndexFunc(t.inodes, func(ti txInode) bool { return ti.n.ino == ino && ti.leftToKernel })
	if i < 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.set == nil {
		k.set = map[uint64]struct{}{}
		k.awaited = map[uint64]struct{}{}
	}
	k.set[ino] = struct{}{}
	if in := t.inodes[i].new; in.IsRegular() && in.Blocks > 0 {
		k.awaited[ino] = struct{}{}
	}
}

// awaitForgotten waits until the reaper has the removed files that are not open. The call that drops a file's last
// reference only queues the FORGET (fuse_evict_inode), so the program's next request may overtake it.
func (k *knownTable) awaitForgotten(ctx context.Context, isOpen func(ino uint64) bool) {
	k.mu.Lock()
	files := slices.Collect(maps.Keys(k.awaited))
	k.mu.Unlock()
	began := time.Now()
	backoff := retry.Backoff{Min: 50 * time.Microsecond, Max: 10 * time.Millisecond}
	for _, ino := range slices.DeleteFunc(files, isOpen) {
		for k.isAwaited(ino) {
			if time.Since(began) >= forgetWait || backoff.Wait(ctx) != nil {
				k.endWait(ino)
			}
		}
	}
}

func (k *knownTable) isAwaited(ino uint64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, ok := k.awaited[ino]
	return ok
}

func (k *knownTable) endWait(ino uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.awaited, ino)
}

func (k *knownTable) has(ino uint64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, ok := k.set[ino]
	return ok
}

// remove tells whether ino was there.
func (k *knownTable) remove(ino uint64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, ok := k.set[ino]
	delete(k.set, ino)
	return ok
}

func (k *knownTable) all() []uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Keys(k.set))
}

// inUse reports whether ino is open here, or known to the kernel though it has no name.
func (s *Server) inUse(ino uint64) bool { return s.handles.isOpen(ino) || s.known.has(ino) }

// unknown asks the kernel about an inode that it has not forgotten, as it never does one that it did not know: its name
// led elsewhere for it. Such a one is taken for forgotten.
func (s *Server) unknown(ino uint64) bool {
	if inv := s.opts.Invalidator; inv == nil || s.handles.isOpen(ino) || inv.Knows(Ino(ino)) {
		return false
	}
	s.known.endWait(ino)
	return s.known.remove(ino)
}

// Forgotten frees an unlinked inode that the kernel has let go of, in the background.
func (s *Server) Forgotten(ino Ino) {
	defer s.known.endWait(uint64(ino))
	if !s.known.remove(uint64(ino)) || s.handles.isOpen(uint64(ino)) {
		return
	}
	if ss := s.cur.Load(); ss != nil {
		ss.reaper.reapLater(uint64(ino))
	}
}
