package mounting

import (
	"context"
	stderrors "errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/fuse/activity"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
)

// At a shutdown, an ordinary unmount waits shutdownPatience for a silent cluster, and takes at most shutdownFlushMax.
// With saveBy and closeBy, that stays within the 90 s that systemd gives to umount(8).
const shutdownPatience, shutdownFlushMax = time.Second, 20 * time.Second

// unmountAtShutdown ends a mount that cannot be flushed, because nobody will try again. It waits for the mount's
// process, so that the local disk is still there for the unsent files.
func unmountAtShutdown(ctx context.Context, dir string, opt UnmountOptions) error {
	bounded, cancel := context.WithTimeout(ctx, shutdownFlushMax)
	defer cancel()
	// The looks go through a detached clone, or they would keep the mount point busy.
	clone, err := unix.OpenTree(unix.AT_FDCWD, dir, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil { // only root can make one
		return Unmount(ctx, dir, opt)
	}
	defer unix.Close(clone)
	root := fmt.Sprintf("/proc/self/fd/%d", clone)
	flushing, stop := progress.WithTimeoutWhile(bounded, shutdownPatience, func() bool {
		unsaved := unsavedAt(root)
		return isMoving(unsaved) && unsaved.Rescue.Cause == ""
	})
	defer stop()
	flushed := settle(flushing, root, opt.Wait)
	// While the cluster answers, the programs that are still stopping may go on saving.
	isCutOff := flushed != nil && !unsavedAt(root).InContact
	if err := fuse.Unmount(dir, opt.Lazy || isCutOff); err != nil {
		return err
	}
	if settle(flushing, root, opt.Wait) == nil {
		return nil
	}
	if _, err := unix.Getxattr(root, activity.EndAttribute, nil); err != nil && !isDead(err) {
		return errors.New(errors.KindOf(err), "%s is unmounted, but its last changes may be lost: %w",
			dir, stderrors.Join(flushed, err))
	}
	return nil
}
