package fs

import (
	"context"
	"slices"
	"sync"
	"time"

	"dfs/fs/internal/rescue"
)

// This file gives the rescuer the dirty pages of mappings that the end of a session, or of the mount, keeps out of their file.

// pagesQuiet is how long a rescue waits for the kernel's next write-back. An invalidation may itself wait for the cluster.
const pagesQuiet = time.Second

// mappedFiles has the files whose pages could be dirty at the end of the last session, as their mappings saw them.
type mappedFiles struct {
	mu    sync.Mutex
	files map[uint64]*rescue.Mapped // never changed, only replaced
}

func (m *mappedFiles) get() map[uint64]*rescue.Mapped {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.files
}

// noteMapped runs at the end of a session, before the kernel's pages are voided.
func (g *sessionGuard) noteMapped() {
	if !g.rescues {
		return
	}
	earlier, files := g.oldPages.mapped.get(), map[uint64]*rescue.Mapped{}
	for _, ino := range slices.DeleteFunc(g.s.handles.inodes(), func(ino uint64) bool { return !g.s.handles.mayDirty(ino) }) {
		hasOlderPages := g.s.kernel.VoidEnded(ino) != nil || g.deferred.hasOld(g.ss, ino)
		now := g.mapped(ino)
		if now == nil || hasOlderPages && earlier[ino] != nil {
			now = earlier[ino]
		}
		files[ino] = now
	}
	g.oldPages.mapped.mu.Lock()
	defer g.oldPages.mapped.mu.Unlock()
	g.oldPages.mapped.files = files
}

// mapped returns nil if the session has not loaded the file.
func (g *sessionGuard) mapped(ino uint64) *rescue.Mapped {
	n := g.ss.nodes.peek(ino)
	if n == nil {
		return nil
	}
	in := n.in.Load()
	if in == nil || in == freedInode {
		return nil
	}
	return rescue.NewMapped(in, g.lastEntry, g.s.opts.Now())
}

// pagesOf describes b for the rescuer. ok is false if no session knows the file.
func (g *lossGuard) pagesOf(b writeBack) (p rescue.Pages, ok bool) {
	p = rescue.Pages{By: b.h.opener, Off: b.off, Data: b.data, Number: b.number}
	if b.how.sentUnder != nil && !b.how.isOld {
		p.File = b.how.sentUnder.guard.mapped(b.h.ino)
	}
	if p.File == nil {
		p.File = g.oldPages.mapped.get()[b.h.ino]
	}
	if p.File == nil { // the write-back has overtaken noteMapped
		p.File = g.s.latest().guard.mapped(b.h.ino)
	}
	return p, p.File != nil
}

// rescuePages is for a write-back that will not reach its file.
func (g *lossGuard) rescuePages(b writeBack) {
	if p, ok := g.pagesOf(b); ok && g.rescues {
		g.rescuer.AddPages(p)
	} else {
		g.s.log.Error("unsaved stores through a mapping are lost", "file", g.s.latest().guard.path(b.h.ino))
	}
}

// deferredPages is for a provisional copy.
func (g *lossGuard) deferredPages() (pages []rescue.Pages) {
	for _, b := range g.deferred.all() {
		if p, ok := g.pagesOf(b); ok {
			pages = append(pages, p)
		}
	}
	return pages
}

// AwaitPages implements rescue.Session.
func (r *rescueSession) AwaitPages(ctx context.Context) {
	var invalidations []<-chan struct{}
	for ino := range r.s.guard.oldPages.mapped.get() {
		if ended := r.s.kernel.VoidEnded(ino); ended != nil {
			invalidations = append(invalidations, ended)
		}
	}
	r.s.guard.awaitWriteBacks(ctx, invalidations)
	_ = r.s.guard.awaitDeferred(ctx) // the rescue's next call reports an error
}

// collectPages takes the dirty pages out of the kernel when the mount ends. The Server is closed, so each write-back fails.
func (g *sessionGuard) collectPages() {
	if g.s.kernel.Invalidator == nil {
		return
	}
	g.noteMapped()
	var invalidations []<-chan struct{}
	for ino := range g.oldPages.mapped.get() {
		ended := make(chan struct{})
		invalidations = append(invalidations, ended)
		go func() {
			defer close(ended)
			g.s.kernel.Invalidator.DropData(ino, 0, 0)
		}()
	}
	g.awaitWriteBacks(context.Background(), invalidations)
}

// awaitWriteBacks waits for invalidations, as long as the rescuer gets pages.
func (g *lossGuard) awaitWriteBacks(ctx context.Context, invalidations []<-chan struct{}) {
	for len(invalidations) > 0 {
		before := g.rescuer.WriteBacks()
		select {
		case <-invalidations[0]:
			invalidations = invalidations[1:]
		case <-ctx.Done():
			return
		case <-time.After(pagesQuiet):
			if g.rescuer.WriteBacks() == before {
				return
			}
		}
	}
}
