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
func (ss *session) noteMapped() {
	s := ss.s
	if s.rescuer == nil {
		return
	}
	earlier, files := s.oldPages.mapped.get(), map[uint64]*rescue.Mapped{}
	for _, ino := range slices.DeleteFunc(s.handles.inodes(), func(ino uint64) bool { return !s.handles.mayDirty(ino) }) {
		hasOlderPages := s.kernel.VoidEnded(ino) != nil || s.deferred.hasOld(ss, ino)
		now := ss.mapped(ino)
		if now == nil || hasOlderPages && earlier[ino] != nil {
			now = earlier[ino]
		}
		files[ino] = now
	}
	s.oldPages.mapped.mu.Lock()
	defer s.oldPages.mapped.mu.Unlock()
	s.oldPages.mapped.files = files
}

// mapped returns nil if the session has not loaded the file.
func (ss *session) mapped(ino uint64) *rescue.Mapped {
	n := ss.nodes.peek(ino)
	if n == nil {
		return nil
	}
	in := n.in.Load()
	if in == nil || in == freedInode {
		return nil
	}
	return rescue.NewMapped(in, ss.lastEntry, ss.s.opts.Now())
}

// pagesOf describes b for the rescuer. ok is false if no session knows the file.
func (s *Server) pagesOf(b writeBack) (p rescue.Pages, ok bool) {
	p = rescue.Pages{By: b.h.opener, Off: b.off, Data: b.data, Number: b.number}
	if b.how.sentUnder != nil && !b.how.isOld {
		p.File = b.how.sentUnder.mapped(b.h.ino)
	}
	if p.File == nil {
		p.File = s.oldPages.mapped.get()[b.h.ino]
	}
	if p.File == nil { // the write-back has overtaken noteMapped
		p.File = s.latest().mapped(b.h.ino)
	}
	return p, p.File != nil
}

// rescuePages is for a write-back that will not reach its file.
func (s *Server) rescuePages(b writeBack) {
	if p, ok := s.pagesOf(b); ok && s.rescuer != nil {
		s.rescuer.AddPages(p)
	} else {
		s.log.Error("unsaved stores through a mapping are lost", "file", s.latest().path(b.h.ino))
	}
}

// deferredPages is for a provisional copy.
func (s *Server) deferredPages() (pages []rescue.Pages) {
	for _, b := range s.deferred.all() {
		if p, ok := s.pagesOf(b); ok {
			pages = append(pages, p)
		}
	}
	return pages
}

// AwaitPages implements rescue.Session.
func (r *rescueSession) AwaitPages(ctx context.Context) {
	var invalidations []<-chan struct{}
	for ino := range r.s.oldPages.mapped.get() {
		if ended := r.s.kernel.VoidEnded(ino); ended != nil {
			invalidations = append(invalidations, ended)
		}
	}
	r.s.awaitWriteBacks(ctx, invalidations)
	_ = r.s.awaitDeferred(ctx) // the rescue's next call reports an error
}

// collectPages takes the dirty pages out of the kernel when the mount ends. The Server is closed, so each write-back fails.
func (ss *session) collectPages() {
	s := ss.s
	if s.kernel.Invalidator == nil {
		return
	}
	ss.noteMapped()
	var invalidations []<-chan struct{}
	for ino := range s.oldPages.mapped.get() {
		ended := make(chan struct{})
		invalidations = append(invalidations, ended)
		go func() {
			defer close(ended)
			s.kernel.Invalidator.DropData(ino, 0, 0)
		}()
	}
	s.awaitWriteBacks(context.Background(), invalidations)
}

// awaitWriteBacks waits for invalidations, as long as the rescuer gets pages.
func (s *Server) awaitWriteBacks(ctx context.Context, invalidations []<-chan struct{}) {
	for len(invalidations) > 0 {
		before := s.rescuer.WriteBacks()
		select {
		case <-invalidations[0]:
			invalidations = invalidations[1:]
		case <-ctx.Done():
			return
		case <-time.After(pagesQuiet):
			if s.rescuer.WriteBacks() == before {
				return
			}
		}
	}
}
