package fuse

import (
	"runtime"
	"syscall"
	"time"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fuse/internal/procfs"
)

const (
	// raisePoll is the interval at which the thread that raises a size is checked.
	raisePoll = 20 * time.Microsecond
	// unseenRaiseWait is how long that thread is given if /proc does not show it.
	unseenRaiseWait = 20 * time.Millisecond
)

// RaiseSize returns as soon as the kernel's size of a file is at least size. The notification may go on to wait for
// the file's last page, which the caller's own READ may have locked. So a thread of its own sends it. That thread blocks
// only after the size has been raised.
func (c *conn) RaiseSize(ino fs.Ino, size uint64) {
	started, ended := make(chan procfs.Task, 1), make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- procfs.Task{PID: uint32(unix.Gettid())}
		c.notify.raiseSize(uint64(ino), size)
	}()
	thread, began := <-started, time.Now()
	for {
		state := thread.State()
		if state == procfs.Blocked || state == procfs.Unknown && time.Since(began) > unseenRaiseWait {
			return
		}
		select {
		case <-ended:
			return
		default: // time.Sleep takes at least a millisecond in an idle process
			_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(raisePoll))), nil)
		}
	}
}

// raiseSize sends FUSE_NOTIFY_STORE for the last byte of the file. fuse_notify_store first extends the inode to cover
// that byte, then locks the page and copies the byte. The byte comes from the null address, so the copy fails with
// EFAULT. That is intended: a cached page keeps its content, which a local write or mapping may just have changed.
func (n *notifier) raiseSize(ino, size uint64) {
	message := struct {
		head  gofuse.OutHeader
		store gofuse.NotifyStoreOut
	}{store: gofuse.NotifyStoreOut{Nodeid: ino, Offset: size - 1, Size: 1}}
	const length = unsafe.Sizeof(message)
	message.head = gofuse.OutHeader{Length: uint32(length + 1), Status: -gofuse.NOTIFY_STORE_CACHE}
	parts := [2]unix.Iovec{{Base: (*byte)(unsafe.Pointer(&message))}}
	parts[0].SetLen(int(length))
	parts[1].SetLen(1)

	n.mu.RLock()
	defer n.mu.RUnlock()
	if n.closed {
		return
	}
	_, _, errno := unix.Syscall(unix.SYS_WRITEV, uintptr(n.fd), uintptr(unsafe.Pointer(&parts)), uintptr(len(parts)))
	switch errno {
	case syscall.EFAULT, syscall.ENOENT, syscall.ENODEV, syscall.ENOTCONN:
	default:
		n.log.Warn("fuse: the kernel refused a new file size", "ino", ino, "error", errno)
	}
}
