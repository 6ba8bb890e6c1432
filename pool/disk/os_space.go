package disk

import (
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
)

// The requests BTRFS_IOC_START_SYNC and BTRFS_IOC_WAIT_SYNC, which need no privilege.
const btrfsStartSync, btrfsWaitSync = 0x80089418, 0x40089416

// Settle commits the transaction of a btrfs. Unlike syncfs, that does not write other programs' dirty pages.
func (d *osDir) Settle() {
	if d.kind != unix.BTRFS_SUPER_MAGIC {
		return
	}
	var transaction uint64
	for _, request := range []uintptr{btrfsStartSync, btrfsWaitSync} {
		// After an error the figures are late by btrfs's commit interval.
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, d.lock.Fd(), request, uintptr(unsafe.Pointer(&transaction)))
	}
}

func (f *osFile) FreesWholeExtents() bool { return f.kind == unix.BTRFS_SUPER_MAGIC }

// WriteAt takes no more space than p, and in such a way that a punch of the same range frees that space.
func (f *osFile) WriteAt(p []byte, off int64) error {
	if f.kind == unix.XFS_SUPER_MAGIC {
		// A write beyond the end preallocates blocks, and XFS keeps those that a later write skips.
		// See xfs_iomap_prealloc_size.
		if err := f.grow(off + int64(len(p))); err != nil {
			return err
		}
	}
	if _, err := f.transfer((*os.File).WriteAt, p, off); err != nil {
		return err
	}
	if f.FreesWholeExtents() && off >= summaryBytes {
		// Starting the write-back ends the extent. Sync reports any error.
		_ = f.control("sync_file_range", func(fd int) error {
			return unix.SyncFileRange(fd, off, int64(len(p)), unix.SYNC_FILE_RANGE_WRITE)
		})
	}
	return nil
}

func (f *osFile) grow(size int64) error {
	f.growing.Lock()
	defer f.growing.Unlock()
	if now, err := f.Size(); err != nil || now >= size {
		return err
	}
	return f.Truncate(size)
}

func (f *osFile) Allocate(n int64) error {
	err := f.control("fallocate", func(fd int) error { return unix.Fallocate(fd, 0, 0, n) })
	return errors.Ignore(err, errors.KindNotSupported)
}

// EmptyIfRemoved matters on XFS, which frees removed files in the background.
func (f *osFile) EmptyIfRemoved() {
	info, err := f.Stat()
	if err == nil && f.kind == unix.XFS_SUPER_MAGIC && info.Sys().(*syscall.Stat_t).Nlink == 0 {
		_ = f.Truncate(0) // the space then comes a little later
	}
}
