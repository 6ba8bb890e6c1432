package mounting

import (
	"context"
	stderrors "errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
)

// UnmountOptions says how to unmount.
type UnmountOptions struct {
	Wait  time.Duration // for the flush and the rescue
	Lazy  bool          // detach a mount that is in use
	Force bool          // detach lazily, even if the flush has failed
}

// ErrUnflushed is wrapped by the error of an Unmount that left the mount in place because the flush failed.
var ErrUnflushed = stderrors.New("flushing it failed")

var errForeignMount = stderrors.New("the mount of another user, who keeps others out, root too")

// Unmount flushes the dfs mount at dir, lets a running rescue finish, and detaches the mount.
func Unmount(ctx context.Context, dir string, opt UnmountOptions) error {
	dir, err := ResolvePoint(dir)
	if err != nil {
		return err
	}
	if !fuse.Mounted(dir) {
		return errors.New(errors.KindInvalid, "%s is not a dfs mount point (see: findmnt -t fuse.dfs,fuseblk.dfs)", dir)
	}
	switch err := settle(ctx, dir, opt.Wait); {
	case opt.Force, isDead(err):
		return fuse.Unmount(dir, true)
	case stderrors.Is(err, unix.EACCES):
		return errors.New(errors.KindPermission, "%s is %w: unmount it as that user, or with --force as root "+
			"(what is not flushed yet may be lost)", dir, errForeignMount)
	case err != nil:
		return errors.New(errors.KindOf(err), "%s is still mounted: %w", dir, fmt.Errorf("%w: %w", ErrUnflushed, err))
	case opt.Lazy:
		return fuse.Unmount(dir, true)
	}
	return detachAndFlush(ctx, dir, opt.Wait)
}

// detachAndFlush unmounts, and then flushes what was written between the first flush and the unmount. A detached clone
// keeps the file system reachable meanwhile. Only root can make one; for users the mount's process flushes that rest.
func detachAndFlush(ctx context.Context, dir string, wait time.Duration) error {
	clone, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return fuse.Unmount(dir, false)
	}
	defer unix.Close(clone)
	if err := fuse.Unmount(dir, false); err != nil {
		return err
	}
	if err := flush(ctx, fmt.Sprintf("/proc/self/fd/%d", clone), wait); err != nil && !isDead(err) {
		return errors.New(errors.KindOf(err), "%s is unmounted, but its last changes may be lost: %w", dir, err)
	}
	return nil
}

// Remount sets the MS_* flags of the mount at dir. A mount that becomes read-only is flushed, for at most wait.
func Remount(ctx context.Context, dir string, flags uintptr, wait time.Duration) error {
	if !fuse.Mounted(dir) {
		return errors.New(errors.KindInvalid, "%s cannot be remounted: it is not a dfs mount point (see: findmnt -t fuse.dfs,fuseblk.dfs)", dir)
	}
	if err := unix.Mount("", dir, "", unix.MS_REMOUNT|flags, ""); err != nil {
		return errors.New(errors.KindOf(err), "remounting %s: %w", dir, err)
	}
	if flags&unix.MS_RDONLY == 0 {
		return nil
	}
	if err := flush(ctx, dir, wait); err != nil {
		return errors.New(errors.KindOf(err), "%s is read-only now, but flushing it failed: %w; see `dfs status`", dir, err)
	}
	return nil
}

// flush makes everything durable that was written through the mount at dir.
func flush(ctx context.Context, dir string, wait time.Duration) error {
	done := make(chan error, 1)
	go func() { done <- fuse.Sync(dir) }()
	for began := time.Now(); ; {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return errors.New(errors.KindInterrupted, "interrupted")
		case <-time.After(wait):
		}
		if !unsavedAt(dir).Sending {
			return errors.New(errors.KindTimeout, "not finished within %s: too few of the nodes answer", wait)
		}
		if time.Since(began) >= progress.ExcusedMax {
			return errors.New(errors.KindTimeout, "data is still being sent over a slow link")
		}
	}
}

// isDead reports whether err comes from a mount whose process has ended. Such a mount has nothing left to flush.
func isDead(err error) bool {
	return stderrors.Is(err, unix.ENOTCONN) || stderrors.Is(err, unix.ECONNABORTED)
}
