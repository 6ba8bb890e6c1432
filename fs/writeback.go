package fs

import (
	"bytes"
	"context"
	stderrors "errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/lockserver"
)

// The kernel never repeats a failed write-back. It keeps the pages as clean ones, and after munmap nobody may be left to
// hear of the error. But a write can need the cluster: to learn which blocks exist, or to reserve space. So a write-back
// whose wait runs out is deferred: it succeeds, and is repeated from memory when the link is back. All other calls wait
// for that, so none can see or change the older bytes.

const (
	// deferredBytesMax bounds the memory of deferred write-backs. Further ones fail.
	deferredBytesMax = 64 << 20
	// deferAfter is how long a write-back that can be deferred waits for a silent cluster. It is short, because the kernel
	// waits for all write-backs before it tells the mount of a sync(2) (fuse_sync_fs_writes).
	deferAfter = 3 * time.Second
	// deferredRetry is the pause between two attempts.
	deferredRetry = 100 * time.Millisecond
	// verifyWait bounds the wait for the locks of the files with old pages, because all calls wait meanwhile.
	verifyWait = 5 * time.Second
)

// writeBack is one write-back of the kernel.
type writeBack struct {
	h      *handle
	data   []byte
	off    uint64
	how    writing
	number uint64 // rises with each arrival
}

// deferredWrites has the deferred write-backs. Each pins its file's lock in the session under which it was sent.
type deferredWrites struct {
	emptied  atomic.Pointer[chan struct{}] // closed when the queue is empty again; nil while it is
	arrivals atomic.Uint64                 // counts all write-backs

	mu       sync.Mutex
	queue    []writeBack // oldest first
	bytes    int
	released []Handle // stay open until the queue is empty, so that the next session checks their files (oldPages)
}

// repeatKey marks the context in which deferred write-backs are repeated. Only the lossGuard sets and reads it, so the
// steps of a write in between need no argument for it.
type repeatKey struct{}

// writeBack writes the kernel's dirty pages, or defers them.
func (g *lossGuard) writeBack(ctx context.Context, b writeBack) (uint64, error) {
	b.number = g.deferred.arrivals.Add(1)
	b.how.sentUnder = g.s.cur.Load()
	b.how.isOld = g.s.kernel.RefusesWriteBack(b.h.ino)
	hasWaitRunOut := g.deferred.emptied.Load() != nil && !g.isInContact()
	if hasWaitRunOut && g.tryDefer(b) {
		return b.off, nil
	}
	brief, stop := progress.WithTimeoutWhile(ctx, deferAfter, g.isInContact)
	defer stop()
	at, err := g.s.write(brief, b.h, b.data, b.off, b.how)
	if isCutShort := err != nil && brief.Err() != nil && ctx.Err() == nil; isCutShort {
		if g.tryDefer(b) {
			return b.off, nil
		}
		at, err = g.s.write(ctx, b.h, b.data, b.off, b.how)
	}
	if isUnanswered(err) && g.tryDefer(b) {
		return b.off, nil
	}
	if err == nil {
		return at, nil
	}
	if g.hasLostSession(b) || isUnanswered(err) {
		g.rescuePages(b)
	}
	g.writeBackFailed(b)
	return at, err
}

// hasLostSession reports whether the session has ended in which the pages of b may have become dirty.
func (g *lossGuard) hasLostSession(b writeBack) bool {
	return b.how.isOld || b.how.sentUnder == nil || b.how.sentUnder != g.s.cur.Load()
}

// beforeWriteBack is beforeWrite for the kernel's dirty pages. In a dropout it waits like any change, so that a fence finds
// them in the kernel. But the kernel never repeats a failed write-back, so the log takes them when that wait has run out.
func (g *sessionGuard) beforeWriteBack(ctx context.Context, ino uint64, w *writing) (release func(), err error) {
	w.isOld = w.isOld || g.s.kernel.RefusesWriteBack(ino) || g.ss != w.sentUnder
	if err := g.checkOldPages(ino, w); err != nil {
		return nil, err
	}
	// Before Linux 6.16, an invalidation does not wait for a write-back in flight. The pin makes the revoke wait.
	id := lockserver.LockID(ino)
	if g.inContact() || !g.ss.be.Clerk.TryAcquire(lockserver.Request{ID: id, Mode: lockserver.Exclusive}) {
		return func() {}, nil
	}
	if err := g.awaitContact(ctx); isSessionEnd(err) {
		g.ss.be.Clerk.Unpin(id)
		return nil, err
	}
	return func() { g.ss.be.Clerk.Unpin(id) }, nil
}

func (g *lossGuard) isInContact() bool {
	ss := g.s.cur.Load()
	return ss != nil && ss.guard.inContact()
}

// isUnanswered reports whether err comes from a wait for the cluster that has run out.
func isUnanswered(err error) bool {
	for ; err != nil; err = stderrors.Unwrap(err) {
		if errors.Is(err, errors.KindTimeout) || errors.Is(err, errors.KindUnavailable) {
			return true
		}
	}
	return false
}

// writeBackFailed makes the next sync report the loss, and removes the pages whose bytes the file lacks.
func (g *lossGuard) writeBackFailed(b writeBack) {
	g.untold.add(map[uint64]bool{b.h.ino: true})
	if inv := g.s.kernel.Invalidator; inv != nil {
		go inv.DropData(b.h.ino, b.off, uint64(len(b.data))) // it may wait for the reply to this write-back
	}
}

// tryDefer queues a copy of b, if its session may be absent and still holds the file's lock.
func (g *lossGuard) tryDefer(b writeBack) bool {
	ss, d := b.how.sentUnder, &g.deferred
	if ss == nil || !ss.guard.mayBeAbsent() || b.h.fail() != nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	lock := lockserver.Request{ID: lockserver.LockID(b.h.ino), Mode: lockserver.Exclusive}
	if d.bytes+len(b.data) > deferredBytesMax || ss != g.s.cur.Load() || !ss.be.Clerk.TryAcquire(lock) {
		return false
	}
	b.data = bytes.Clone(b.data)
	d.queue = append(d.queue, b)
	d.bytes += len(b.data)
	if len(d.queue) == 1 {
		d.emptied.Store(new(make(chan struct{})))
		go g.repeatDeferred(b)
	}
	return true
}

// repeatDeferred works through the queue, whose first element is b.
func (g *lossGuard) repeatDeferred(b writeBack) {
	ctx := context.WithValue(context.Background(), repeatKey{}, true)
	var released []Handle
	for b.h != nil {
		if err := g.repeat(ctx, b); err != nil {
			g.deferredFailed(b, err)
		}
		b.how.sentUnder.be.Clerk.Unpin(lockserver.LockID(b.h.ino))
		b, released = g.deferred.advance()
	}
	for _, id := range released {
		_ = g.s.Release(ctx, id) // deferredFailed has reported any loss
	}
}

// repeat writes b once the link is back, however long that takes.
func (g *lossGuard) repeat(ctx context.Context, b writeBack) error {
	for {
		err := g.s.do(ctx, func(ss *session) error {
			b.how.isOld = b.how.isOld || ss != b.how.sentUnder
			if err := ss.guard.checkOldPages(b.h.ino, &b.how); err != nil {
				return err
			}
			return ss.guard.awaitContact(ctx)
		})
		if err == nil {
			_, err = g.s.write(ctx, b.h, b.data, b.off, b.how)
			if g.isInContact() {
				return err
			}
		}
		if !isUnanswered(err) || g.s.closed.Load() {
			return err
		}
		time.Sleep(deferredRetry)
	}
}

// deferredFailed also tells the file's descriptors, because the kernel has seen no error.
func (g *lossGuard) deferredFailed(b writeBack, cause error) {
	g.s.log.Error("stores through a mapping could not be applied", "file", b.how.sentUnder.guard.path(b.h.ino), "err", cause)
	g.rescuePages(b)
	g.writeBackFailed(b)
	g.s.handles.each(func(h *handle) {
		if h.ino != b.h.ino {
			return
		}
		h.breakIfLocked()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.lost = lossUntold
	})
}

// rescueDeferred is for the write-backs that end with the Server. The process may exit before they fail.
func (g *lossGuard) rescueDeferred() {
	for _, b := range g.deferred.all() {
		g.rescuePages(b)
	}
}

func (d *deferredWrites) all() []writeBack {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.queue)
}

// advance removes the first write-back. It returns the next one, or else the handles that are due for their release.
func (d *deferredWrites) advance() (next writeBack, released []Handle) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.bytes -= len(d.queue[0].data)
	d.queue = d.queue[1:]
	if len(d.queue) > 0 {
		return d.queue[0], nil
	}
	released = d.released
	d.queue, d.released = nil, nil
	close(*d.emptied.Swap(nil))
	return writeBack{}, released
}

// delaysRelease reports whether a handle is still needed. It is then released later.
func (d *deferredWrites) delaysRelease(id Handle) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	isNeeded := slices.ContainsFunc(d.queue, func(b writeBack) bool { return b.h.id == id })
	if isNeeded {
		d.released = append(d.released, id)
	}
	return isNeeded
}

// files returns the files that have deferred write-backs, each with a session that knows its name.
func (d *deferredWrites) files() map[uint64]*session {
	d.mu.Lock()
	defer d.mu.Unlock()
	files := map[uint64]*session{}
	for _, b := range d.queue {
		files[b.h.ino] = b.how.sentUnder
	}
	return files
}

// hasOld reports whether a file has deferred pages from before the session ss.
func (d *deferredWrites) hasOld(ss *session, ino uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.queue, func(b writeBack) bool {
		return b.h.ino == ino && (b.how.isOld || b.how.sentUnder != ss)
	})
}

// oldPages lists the files whose dirty pages date from the last session, and may still be written back. The next
// session accepts those pages if it finds the file's ctime unchanged, and for as long as it then holds the file's lock.
type oldPages struct {
	mapped mappedFiles // for the rescue of the pages that are refused

	mu    sync.Mutex
	files map[uint64]mappedFile
}

type mappedFile struct {
	ctime  layout.Time
	keeper *session // that accepts the pages; nil: none
}

func (o *oldPages) replace(files map[uint64]mappedFile) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.files = files
}

// state reports whether a file is listed, and whether ss accepts its old pages.
func (o *oldPages) state(ss *session, ino uint64) (isListed, isKept bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f, isListed := o.files[ino]
	return isListed, isListed && f.keeper == ss
}

func (o *oldPages) setKeeper(ino uint64, ss *session) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f, isListed := o.files[ino]; isListed {
		f.keeper = ss
		o.files[ino] = f
	}
}

// verify locks the listed files, and makes ss the keeper of those that are unchanged.
func (o *oldPages) verify(ctx context.Context, ss *session) {
	ctx, cancel := progress.WithTimeout(ctx, verifyWait)
	defer cancel()
	o.mu.Lock()
	files := maps.Clone(o.files)
	o.mu.Unlock()
	var g errgroup.Group
	g.SetLimit(claimsAtOnce)
	for ino, f := range files {
		g.Go(func() error {
			return ss.nodes.withInode(ctx, exclusive(ino), func(n *node, in *layout.Inode) error {
				if in.Ctime == f.ctime {
					n.kernel.NotePages() // so that a revoke has them written back
					o.setKeeper(ino, ss)
				}
				return nil
			})
		})
	}
	if err := g.Wait(); err != nil {
		ss.s.log.Warn("could not check an open file; stores through its mappings are refused", "err", err)
	}
}

func (o *oldPages) isKept(ss *session, ino uint64) bool {
	_, isKept := o.state(ss, ino)
	return isKept
}

// afterFailedWrite acts only if the write was a write-back of old pages.
func (g *lossGuard) afterFailedWrite(ino uint64, w *writing) {
	if wereOld := w.isOld || w.kind == IOWriteBack && !g.s.Live(); !wereOld {
		return
	}
	if g.rescues {
		g.rescuer.Interlock.NoteLostPages(ino)
	}
	if isListed, _ := g.oldPages.state(nil, ino); !isListed {
		return
	}
	g.s.handles.each(func(h *handle) {
		if h.ino == ino {
			h.breakIfLocked()
		}
	})
}
