package systemd

import (
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"

	"dfs/internal/base/hostfile"
)

// ClosedParent returns the topmost directory above dir that the node's user may not enter, or "". dir has no symbolic
// links. A hidden directory has no such parent, because the sandbox binds it into an empty tree. It needs root.
func ClosedParent(dir string) (closed string) {
	if isHidden(dir) {
		return ""
	}
	for above := filepath.Dir(dir); above != "/"; above = filepath.Dir(above) {
		if !hostfile.Exists(above) {
			continue
		}
		if passes(unix.X_OK, above) {
			break
		}
		closed = above
	}
	return closed
}

// MayWrite reports whether the node's user may make files in dir. It needs root.
func MayWrite(dir string) bool { return isHidden(dir) || passes(unix.W_OK, dir) }

// passes asks the kernel as the node's user, so that ACLs count. Before that user exists, nobody takes its place.
func passes(mode uint32, path string) bool {
	const nobody = 65534
	uid, gid := nobody, nobody
	if account, err := user.Lookup(User); err == nil {
		uid, _ = strconv.Atoi(account.Uid) // numbers on Linux
		gid, _ = strconv.Atoi(account.Gid)
	}
	isRefused := make(chan bool)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		isRefused <- setRealIDs(uid, gid) && unix.Access(path, mode) != nil
	}()
	return !<-isRefused
}

// setRealIDs sets the ids by which access(2) judges. The calls are raw, because Go's own change all threads.
func setRealIDs(uid, gid int) (isDone bool) {
	const unchanged = ^uintptr(0)
	_, _, groupsErr := unix.RawSyscall(unix.SYS_SETGROUPS, 0, 0, 0)
	_, _, gidErr := unix.RawSyscall(unix.SYS_SETRESGID, uintptr(gid), unchanged, unchanged)
	_, _, uidErr := unix.RawSyscall(unix.SYS_SETRESUID, uintptr(uid), unchanged, unchanged)
	return groupsErr == 0 && gidErr == 0 && uidErr == 0
}
