package systemd

import (
	stderrors "errors"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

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
		if passes("-x", above) {
			break
		}
		closed = above
	}
	return closed
}

// MayWrite reports whether the node's user may make files in dir. It needs root.
func MayWrite(dir string) bool { return isHidden(dir) || passes("-w", dir) }

// passes runs test(1) as the node's user, so that ACLs count. Before that user exists, nobody takes its place.
func passes(test, path string) bool {
	const nobody = 65534
	uid, gid := nobody, nobody
	if account, err := user.Lookup(User); err == nil {
		uid, _ = strconv.Atoi(account.Uid) // numbers on Linux
		gid, _ = strconv.Atoi(account.Gid)
	}
	cmd := exec.Command("test", test, path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	_, isRefused := stderrors.AsType[*exec.ExitError](cmd.Run())
	return !isRefused
}
