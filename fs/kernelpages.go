package fs

import (
	"context"
	"syscall"

	"dfs/fs/internal/pagecoherence"
	"dfs/fs/layout"
	"dfs/lockserver"
)

// This file connects the kernel's pages to the Server, and locks a file for a read that fills them.
// Package pagecoherence has the rules.

// kernelInvalidator adapts an Invalidator to the plain inode numbers of package pagecoherence.
type kernelInvalidator struct{ inv Invalidator }

func (k kernelInvalidator) DropData(ino, off, length uint64) { k.inv.DropData(Ino(ino), off, length) }
func (k kernelInvalidator) DropAttr(ino uint64)              { k.inv.DropAttr(Ino(ino)) }
func (k kernelInvalidator) DropNames(dir uint64)             { k.inv.DropNames(Ino(dir)) }

func (s *Server) initKernel() {
	s.kernel.PageSize, s.kernel.MayDirty = pagecoherence.PageSize(s.opts.PageBytes), s.handles.mayDirty
	s.kernel.IsOpen = s.handles.isOpen
	inv := s.opts.Invalidator
	if inv != nil {
		s.kernel.Invalidator = kernelInvalidator{inv}
	}
	s.kernel.RaiseSize = func(ino, size uint64) bool {
		if inv != nil {
			inv.RaiseSize(Ino(ino), size)
		}
		return inv != nil
	}
	// Without a lease the request may be repeated in the next session, and the kernel must accept that reply.
	s.kernel.DiscardReplies = func(ino uint64) bool { return inv != nil && s.LeaseLeft() > 0 && inv.Knows(Ino(ino)) }
}

// mapsDirect is Invalidator.MapsDirect. Without a kernel nothing is mapped.
func (s *Server) mapsDirect() bool {
	return s.opts.Invalidator == nil || s.opts.Invalidator.MapsDirect()
}

func permissionsOf(in *layout.Inode) pagecoherence.Permissions {
	return pagecoherence.Permissions{Mode: in.Mode, UID: in.UID, GID: in.GID}
}

// Shrunk implements KernelFS.
func (s *Server) Shrunk(ino Ino) bool {
	ss := s.cur.Load()
	if ss == nil {
		return true
	}
	n := ss.nodes.get(uint64(ino))
	defer ss.nodes.put(n)
	return n.kernel.Shrunk()
}

// appends reports whether a descriptor is opened to append. Such a descriptor needs direct I/O: the page cache would put
// the data at the end that the kernel last saw, and would split a write at a page boundary.
func appends(flags uint32) bool {
	return flags&syscall.O_APPEND != 0 && flags&syscall.O_ACCMODE != syscall.O_RDONLY
}

// lockFill locks the file for a read that fills the pages of r. It waits for the writes to those pages, and takes the
// Exclusive lock if the pages can turn dirty.
func (c *inodeCache) lockFill(ctx context.Context, h *handle, r pagecoherence.Span) (pin, error) {
	for {
		u := use{ino: h.ino, mode: lockserver.Shared, io: pagecoherence.IO{Kind: pagecoherence.Fill, Bytes: r}}
		if c.ss.s.handles.mayDirty(h.ino) {
			u.mode = lockserver.Exclusive
		}
		l, err := c.lockSingle(ctx, u)
		if err != nil {
			return l, err
		}
		if u.mode == lockserver.Shared && c.ss.s.handles.mayDirty(h.ino) {
			c.unlockSingle(l) // the file was opened for writing meanwhile
			continue
		}
		ready := l.n.kernel.BeginFill(r, c.ss.s.handles.writable(h.ino))
		if ready == nil {
			return l, nil
		}
		l.n.kernel.Park(u.io, func() {
			c.unlockSingle(l)
			err = c.waitForKernel(ctx, ready)
		})
		if err != nil {
			return pin{}, err
		}
	}
}

// waitForKernel waits until another request of the kernel has ended.
func (c *inodeCache) waitForKernel(ctx context.Context, ended <-chan struct{}) error {
	return c.ss.s.await(ctx, ended, "waiting for another task's call on the file")
}
