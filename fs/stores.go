package fs

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

// verifyWait bounds the wait for the locks of mapped files, because all calls wait meanwhile.
const verifyWait = 5 * time.Second

// oldStores lists the files whose dirty pages date from the last session, and may still be written back. The next
// session accepts those pages if it finds the file's ctime unchanged, and for as long as it then holds the file's lock.
type oldStores struct {
	mu    sync.Mutex
	files map[uint64]storedFile
}

type storedFile struct {
	ctime  layout.Time
	keeper *session // that accepts the pages; nil: none
}

func (o *oldStores) replace(files map[uint64]storedFile) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.files = files
}

// state reports whether a file is listed, and whether ss accepts its old pages.
func (o *oldStores) state(ss *session, ino uint64) (isListed, isKept bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f, isListed := o.files[ino]
	return isListed, isListed && f.keeper == ss
}

func (o *oldStores) setKeeper(ino uint64, ss *session) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f, isListed := o.files[ino]; isListed {
		f.keeper = ss
		o.files[ino] = f
	}
}

// verify locks the listed files, and makes ss the keeper of those that are unchanged.
func (o *oldStores) verify(ctx context.Context, ss *session) {
	ctx, cancel := progress.WithTimeout(ctx, verifyWait)
	defer cancel()
	o.mu.Lock()
	files := maps.Clone(o.files)
	o.mu.Unlock()
	var g errgroup.Group
	g.SetLimit(claimsAtOnce)
	for ino, f := range files {
		g.Go(func() error {
			return ss.withInode(ctx, exclusive(ino), func(n *node, in *layout.Inode) error {
				if in.Ctime == f.ctime {
					n.kernel.NotePages() // so that a revoke has them written back
					o.setKeeper(ino, ss)
				}
				return nil
			})
		})
	}
	if err := g.Wait(); err != nil {
		ss.s.log.Warn("could not check an open file; stores through its mappings are lost", "err", err)
	}
}

func (o *oldStores) isKept(ss *session, ino uint64) bool {
	_, isKept := o.state(ss, ino)
	return isKept
}

// checkOld refuses a write-back of old pages, unless ss is their keeper. Only a check under the file's lock is final.
func (w *writing) checkOld(ss *session, ino uint64) error {
	if w.isOld && !ss.s.oldStores.isKept(ss, ino) {
		return errors.New(errors.KindIO, "what was changed through a mapping before the session with the cluster ended is lost")
	}
	return nil
}

// oldStoresFailed is called after a failed write-back of old pages.
func (s *Server) oldStoresFailed(ino uint64) {
	if s.rescuer != nil {
		s.rescuer.Interlock.NoteLostStores(ino)
	}
	if isListed, _ := s.oldStores.state(nil, ino); !isListed {
		return
	}
	s.handles.each(func(h *handle) {
		if h.ino == ino {
			h.breakIfLocked()
		}
	})
}

// writeBackPiece is writePiece for the kernel's dirty pages. In a dropout it waits like any change, so that a fence finds
// them in the kernel. But the kernel never repeats a failed write-back, so the log takes them when that wait has run out.
func (ss *session) writeBackPiece(ctx context.Context, p *writeCursor) error {
	if err := p.checkOld(ss, p.h.ino); err != nil {
		return err
	}
	// Before Linux 6.16, an invalidation does not wait for a write-back in flight. The pin makes the revoke wait.
	id := lockserver.LockID(p.h.ino)
	if !ss.inContact() && ss.be.Clerk.TryAcquire(lockserver.Request{ID: id, Mode: lockserver.Exclusive}) {
		defer ss.be.Clerk.Unpin(id)
		if err := ss.awaitContact(ctx); isSessionEnd(err) {
			return err
		}
	}
	return ss.writePiece(ctx, p)
}
