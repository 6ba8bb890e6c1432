package mounting

import (
	"context"
	stderrors "errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/internal/base/errors"
)

// SystemUnmount is an unmount with the flags of umount(8).
type SystemUnmount struct {
	Wait     time.Duration // for the flush
	Lazy     bool          // -l: detach in any case
	Force    bool          // -f: if a plain unmount fails, fail all waiting calls and detach
	ReadOnly bool          // -r: remount a busy mount read-only

	AtShutdown bool // the machine is shutting down
}

// Run unmounts dir. A failed flush is an error even if Lazy or Force has detached the mount.
func (u SystemUnmount) Run(ctx context.Context, dir string) error {
	dir, err := ResolvePoint(dir)
	if err != nil {
		return err
	}
	unmount := Unmount
	if u.AtShutdown && fuse.Mounted(dir) && unsavedAt(dir).EndsOnRequest {
		unmount = unmountAtShutdown
	}
	err = unmount(ctx, dir, UnmountOptions{Wait: u.Wait, Lazy: u.Lazy && !u.Force})
	unflushed, busy := stderrors.Is(err, ErrUnflushed), errors.Is(err, errors.KindBusy)
	files := ""
	if unsaved, ok := stderrors.AsType[*unsavedError](err); ok && unsaved.files() != "" {
		files = "; " + unsaved.files()
	}
	switch {
	case stderrors.Is(err, errForeignMount) && os.Geteuid() == 0:
		// Root cannot flush the private mount of an older dfs. A shutdown must go on; the mount's process flushes at its end.
		return fuse.Unmount(dir, u.Lazy || u.Force)
	case busy && u.Force:
		return abort(dir)
	case busy && u.ReadOnly:
		return remountReadOnly(ctx, dir, u.Wait)
	case unflushed && u.Force:
		err = abort(dir)
	case unflushed && u.Lazy:
		err = fuse.Unmount(dir, true)
	default:
		return err
	}
	if err != nil {
		return err
	}
	return errors.New(errors.KindIO, "%s is detached, but flushing it failed: "+
		"its process tries to save the unsent files%s; see `dfs doctor`", dir, files)
}

// remountReadOnly is Remount that keeps the other flags.
func remountReadOnly(ctx context.Context, dir string, wait time.Duration) error {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return errors.New(errors.KindOf(err), "remounting %s: %w", dir, err)
	}
	const kept = unix.ST_NOSUID | unix.ST_NODEV | unix.ST_NOEXEC | unix.ST_SYNCHRONOUS // equal to their MS_* flags
	return Remount(ctx, dir, unix.MS_RDONLY|uintptr(st.Flags&kept), wait)
}

// abort fails every call that waits in the mount at dir, and detaches the mount.
func abort(dir string) error {
	if os.Geteuid() != 0 {
		return fuse.Unmount(dir, true) // fusermount3 cannot abort
	}
	if err := unix.Unmount(dir, unix.MNT_FORCE|unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
		return errors.New(errors.KindOf(err), "unmounting %s: %w", dir, err)
	}
	return nil
}
