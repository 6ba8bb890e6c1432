// Package mounting runs a mount from its start to its end. It joins a file server to the kernel (Start), ends the two in
// order (Mount.Wait), and flushes and detaches a mount from another process (Unmount). It also installs the links through
// which mount(8) and umount(8) call dfs.
//
// An unmount that returns nil has made everything durable that was written through the mount, unless it was forced or the
// mount's process was dead already. A mount that ends with unsent files saves them for the next one (end.go). It first
// writes a provisional copy of them, because it counts on no time after a signal. A dropout and a sleep get such a copy too.
package mounting
