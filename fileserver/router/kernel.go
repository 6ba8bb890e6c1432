package router

import (
	"context"

	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/feed"
)

// The calls of fs.KernelFS that only a kernel makes.

// Given refuses a node id from a file handle (open_by_handle_at) unless the id is of the live file system. The numbers
// of the other branches last only while the kernel has their nodes.
func (r *Router) Given(ctx context.Context, node fs.Ino) error {
	if node > innerMask {
		return errors.Of(errors.KindStale)
	}
	return r.source.Given(ctx, r.live.swap(node))
}

// SetEnding implements fs.KernelFS. Only live files announce their close.
func (r *Router) SetEnding(h fs.Handle, ending feed.Ending) {
	if h <= innerMask {
		r.source.SetEnding(h, ending)
	}
}

// HoldNames implements fs.KernelFS.
func (r *Router) HoldNames(ctx context.Context, dir, other fs.Ino) (release func(), err error) {
	if dir > innerMask || other > innerMask { // the rename will fail
		return func() {}, nil
	}
	return r.source.HoldNames(ctx, r.live.swap(dir), r.live.swap(other))
}

// Shrunk implements fs.KernelFS.
func (r *Router) Shrunk(node fs.Ino) bool {
	return node <= innerMask && r.source.Shrunk(r.live.swap(node))
}

// VoidKernel implements fs.KernelFS.
func (r *Router) VoidKernel() { r.source.VoidKernel() }

// SyncMount implements fs.KernelFS.
func (r *Router) SyncMount(ctx context.Context) error { return r.source.SyncMount(ctx) }

// StatFSAt implements fs.KernelFS. Only live files have quotas.
func (r *Router) StatFSAt(ctx context.Context, c *fs.Caller, node fs.Ino) (fs.StatFS, error) {
	if b, ino, err := r.route(node); err == nil && (b == &r.live || b == &r.top) {
		return r.source.StatFSAt(ctx, c, ino)
	}
	return r.StatFS(ctx)
}
