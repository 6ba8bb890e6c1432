package filerpc

import (
	"context"

	"dfs/fs"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// Remote's calls about file locks. A lock lives on the node that it was set on.

// TestLock implements fs.FileSystem.
func (r *Remote) TestLock(ctx context.Context, h fs.Handle, l fs.FileLock) (found fs.FileLock, err error) {
	err = r.through(ctx, h, "getlk", func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error {
		out, err := a.Files.TestLock(ctx, &filepb.LockRequest{Handle: h, Lock: lockToWire(l)})
		found = lockFromWire(out.GetLock())
		return err
	})
	return found, err
}

// SetLock implements fs.FileSystem.
func (r *Remote) SetLock(ctx context.Context, h fs.Handle, l fs.FileLock, wait bool) error {
	o, err := r.open(h)
	if err != nil {
		return err
	}
	if err := o.SetLock(ctx, lockToWire(l), wait); err != nil {
		return err
	}
	r.noteLock(ctx, h, l)
	return nil
}
