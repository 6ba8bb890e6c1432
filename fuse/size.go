package fuse

import (
	"syscall"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"dfs/fs"
)

// RaiseSize implements fs.SizeRaiser.
func (c *conn) RaiseSize(ino fs.Ino, size uint64) {
	c.beforeWait()
	c.notify.raiseSize(uint64(ino), size)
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
