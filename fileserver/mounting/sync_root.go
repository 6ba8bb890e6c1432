package mounting

import (
	"context"
	"os"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/mountinfo"
)

// Sync makes everything durable that was written through the dfs mount that has path. The mount bounds the wait.
func Sync(ctx context.Context, path string) error {
	done := make(chan error, 1)
	go func() { done <- syncRootOf(path) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errors.New(errors.KindInterrupted, "interrupted")
	}
}

// syncRootOf looks for the root, because only its fsync covers the whole mount. The top of a bind mount may lie below it.
func syncRootOf(path string) error {
	device, err := deviceOf(path)
	if err != nil {
		return err
	}
	for _, m := range mountinfo.All() {
		if !m.IsDFS() || m.Device != device || m.Root != "/" {
			continue
		}
		if top, _ := deviceOf(m.Point); top != device { // another mount covers it, or this user cannot reach it
			continue
		}
		root, err := os.Open(m.Point)
		if err == nil {
			err = root.Sync()
			_ = root.Close() // it was only read
		}
		if err != nil {
			return errors.New(errors.KindOf(err), "not all changes are durable: %w; see `dfs status`", err)
		}
		return nil
	}
	return errors.New(errors.KindInvalid, "%s is not in a dfs mount whose top directory is mounted here "+
		"(see: findmnt -t fuse.dfs,fuseblk.dfs)", path)
}

// deviceOf returns the mountinfo.Mount.Device of a path. It needs no fresh attributes, which would wait for the cluster.
func deviceOf(path string) (int, error) {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, 0, &st); err != nil {
		return 0, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	return mountinfo.DeviceOf(int(st.Dev_major), int(st.Dev_minor)), nil
}
